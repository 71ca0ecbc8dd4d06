package endpoint

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// unknownCheckAnswer is how Healthchecks answers for a check that does not exist, with the status 200
// (https://healthchecks.io/docs/http_api).
const unknownCheckAnswer = "OK (not found)"

const heartbeatAddressHint = "Check that the monitor is active, and copy its address into heartbeat_url again."

// SendHeartbeat tells a monitoring service that dbbot works. Healthchecks, Better Stack and Uptime Kuma all accept a
// GET. The path of the address is the secret, so errors contain neither the address nor the answer.
func (c *Checker) SendHeartbeat(ctx context.Context, address ops.Secret) error {
	target, err := url.Parse(address.Reveal())
	if err != nil {
		return &ops.Error{Message: "heartbeat_url is not an address.", Hint: heartbeatAddressHint}
	}

	ctx, cancel := context.WithTimeout(ctx, CheckTimeout)
	defer cancel()
	var p probe
	p.sendRequest(ctx, c.transport, target)

	switch {
	case p.err != nil:
		return &ops.Error{
			Message: "dbbot cannot reach its heartbeat monitor: " + p.unreachableFinding().Summary + ".",
			Hint:    "Check heartbeat_url and dbbot's network.",
		}
	case p.response.StatusCode >= http.StatusMultipleChoices:
		message := fmt.Sprintf("The heartbeat monitor answers with HTTP %d.", p.response.StatusCode)
		return &ops.Error{Message: message, Hint: heartbeatAddressHint}
	case strings.TrimSpace(string(p.body)) == unknownCheckAnswer:
		return &ops.Error{Message: "The monitor does not know dbbot's heartbeat_url.", Hint: heartbeatAddressHint}
	}
	return nil
}
