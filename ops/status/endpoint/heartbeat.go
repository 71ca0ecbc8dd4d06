package endpoint

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// unknownCheckAnswer is how Healthchecks answers for a check that does not exist, with the status 200
// (https://healthchecks.io/docs/http_api).
const unknownCheckAnswer = "OK (not found)"

// SendHeartbeat tells a monitoring service that dbbot works. Healthchecks, Better Stack and Uptime Kuma all accept a
// GET. The path of the address is the secret, so errors contain neither the address nor the answer.
func (c *Checker) SendHeartbeat(ctx context.Context, address ops.Secret, advisor hostvar.Advisor) error {
	setting := advisor.Choose(hostvar.HeartbeatURL, "heartbeat_url")
	addressHint := "Check that the monitor is active, and copy its address into " + setting + " again."
	target, err := url.Parse(address.Reveal())
	if err != nil {
		return &ops.Error{Message: setting + " is not an address.", Hint: addressHint}
	}

	ctx, cancel := context.WithTimeout(ctx, CheckTimeout)
	defer cancel()
	var p probe
	p.sendRequest(ctx, c.transport, target)

	switch {
	case p.err != nil:
		return &ops.Error{
			Message: "dbbot cannot reach its heartbeat monitor: " + p.unreachableFinding().Summary + ".",
			Hint:    "Check " + setting + " and dbbot's network.",
		}
	case p.response.StatusCode >= http.StatusMultipleChoices:
		message := fmt.Sprintf("The heartbeat monitor answers with HTTP %d.", p.response.StatusCode)
		return &ops.Error{Message: message, Hint: addressHint}
	case strings.TrimSpace(string(p.body)) == unknownCheckAnswer:
		return &ops.Error{Message: "The monitor does not know dbbot's " + setting + ".", Hint: addressHint}
	}
	return nil
}
