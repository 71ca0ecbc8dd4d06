package requests

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// ReadResult returns what the run of a request did. It returns the zero value if no run has ended.
func ReadResult(r approval.Request) ops.RequestResult {
	if r.Result != nil {
		return *r.Result
	}
	return ops.RequestResult{}
}
