package problem

import "slices"

// KeepSeverity is for a check that confirms a known problem. A failure becomes milder only if its statements succeed
// again, because a check can miss the error that an earlier one has seen. Until then it keeps its words.
func (p Problem) KeepSeverity(known Problem) Problem {
	if p.Severity() >= known.Severity() || known.Failure == nil || p.Failure == nil {
		return p
	}
	if p.Traffic != nil && known.Failure.haveAllSucceeded(*p.Traffic) {
		return p
	}

	failure := *p.Failure
	for _, text := range known.Failure.RefusedTexts {
		if !slices.Contains(failure.RefusedTexts, text) {
			failure.RefusedTexts = append(slices.Clip(failure.RefusedTexts), text)
		}
	}
	known.Failure = &failure
	return known
}
