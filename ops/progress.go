package ops

// Progress receives reports about running work: a phase for people, and how much is done. The unit of done and total
// depends on the phase, for example bytes or statements. Both are zero if they are unknown.
type Progress func(phase string, done, total int64)
