package catalog

import (
	"cmp"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Holder is a session that holds a lock on a table in an open transaction.
type Holder struct {
	PID              int           `json:"pid"` // 0 for a prepared transaction, which belongs to no session
	User             string        `json:"role"`
	Application      string        `json:"application"`
	State            string        `json:"state"` // of the session, for example "idle in transaction"
	Modes            []string      `json:"modes"` // of its locks on the table
	TransactionAge   time.Duration `json:"transaction_age"`
	SessionStart     time.Time     `json:"session_start"`
	TransactionStart time.Time     `json:"transaction_start"`
	QueryStart       time.Time     `json:"query_start"`
}

// String describes the holder, for example "Session 42 (psql) of ana" or "A prepared transaction".
func (h Holder) String() string {
	if h.PID == 0 {
		return "A prepared transaction"
	}
	text := fmt.Sprintf("Session %d", h.PID)
	if h.Application != "" {
		text += " (" + ops.PrintableName(h.Application) + ")"
	}
	return text + " of " + cmp.Or(ops.PrintableName(h.User), "somebody")
}
