package problem

import (
	"github.com/dbbot/dbbot/ops"
)

// Recheck updates and closes known problems with newer results, so that an answer shows a repair at once. It opens
// none, because one result cannot tell whether a problem lasts.
func Recheck(known, results []Problem) (open []Problem) {
	for _, p := range known {
		result, isChecked := ops.Find(results, p.IsSame)

		switch {
		case !isChecked:
			open = append(open, p)
		case result.Confirms(p):
			result.Since = p.Since
			open = append(open, result.KeepSeverity(p))
		default:
			if _, hasRecovered := result.JudgeRecovery(p); !hasRecovered {
				open = append(open, p)
			}
		}
	}
	return open
}
