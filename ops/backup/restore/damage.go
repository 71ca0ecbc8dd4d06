package restore

import (
	"errors"
	"strings"
)

// DamageError describes damage of a backup, one sentence for each problem. Every other error means that the backup
// could not be checked.
type DamageError struct{ Problems []string }

func (d *DamageError) Error() string { return strings.Join(d.Problems, " ") }

// SplitDamage returns the problems if err is a DamageError, and otherwise err.
func SplitDamage(err error) ([]string, error) {
	if d, ok := errors.AsType[*DamageError](err); ok {
		return d.Problems, nil
	}
	return nil, err
}
