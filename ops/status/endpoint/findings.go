package endpoint

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// healthFinding judges the answer of the endpoint, or explains why there is none.
func (p *probe) healthFinding(took time.Duration) (ops.Finding, []Component) {
	if p.err != nil {
		return p.unreachableFinding(), nil
	}
	status := p.response.StatusCode
	report := parseReport(p.body)
	f := ops.Finding{Severity: ops.OK, Summary: fmt.Sprintf("%d in %s", status, ops.FormatMilliseconds(took))}
	setFinding := func(severity ops.Severity, detail, why, fix string) {
		f.Severity, f.Why, f.Fix = severity, why, ops.Words(fix)
		if detail != "" {
			f.Summary += ", " + detail
		}
	}
	const logFix = "Check the application's log."
	failing := describeFailing(report.components)
	mayBeAnyPage := report.isWebPage && !slices.Contains([]string{"", "/", "/up"}, p.finalURL.Path) // Rails and Laravel have a health page at /up
	switch {
	case status >= 300 && status < 400:
		setFinding(ops.Warning, "a redirect to "+p.redirectTarget()+", which was not followed", "A redirect does not show whether the application is healthy.",
			"Let the health endpoint answer without login or redirect, or correct its address.")
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		setFinding(ops.Unknown, "it requires a login", "Other monitoring tools see no more than this.",
			"Let it answer without a login. Details may still require one.")
	case status == http.StatusTooManyRequests:
		setFinding(ops.Unknown, "it refuses more requests now", "A firewall or a rate limit answers.", "Allow dbbot's requests there.")
	case status == http.StatusNotFound, status == http.StatusMethodNotAllowed:
		setFinding(ops.Critical, "there is no health endpoint at this path", "Nobody is notified when the application is unhealthy.",
			"Correct the address under health, or add the endpoint.")
	case status >= 400:
		setFinding(ops.Critical, failing, "The application reports that it is unhealthy.", logFix)
	case report.severity == ops.Critical:
		setFinding(ops.Critical, strings.TrimSuffix("and its status is "+report.statusWord+": "+failing, ": "),
			"It answers "+fmt.Sprint(status)+" anyway, so a load balancer keeps sending people there.",
			"Let it answer 503 while it is unhealthy. "+logFix)
	case failing != "":
		setFinding(ops.Warning, failing, "The application runs without something that it needs.", logFix)
	case report.severity == ops.Warning:
		setFinding(ops.Warning, report.statusWord, "The application reports a problem.", logFix)
	case mayBeAnyPage:
		setFinding(ops.Warning, "a web page", "Many applications show their home page for unknown paths, so this proves little.",
			"Check the path under health.")
	case took >= minSlowResponse:
		setFinding(ops.Warning, "", "Other monitoring tools may time out.", "Make its checks fewer, or run them in the background.")
	}
	return f, report.components
}

// redirectTarget returns the address of a redirect, without its secrets.
func (p *probe) redirectTarget() string {
	target, err := p.response.Location()
	if err != nil {
		return "nowhere"
	}
	return printableURL(target)
}

// certificateRefused is the code of every certificate that dbbot does not accept.
const certificateRefused = "certificate refused"

// unreachableTexts says in short why an endpoint did not answer, and how to fix it.
var unreachableTexts = ops.ErrorTexts[string]{
	certificateRefused:    {"its certificate is refused", "Fix the certificate first."},
	ops.HostNotFound:      {"its host has no address", "Correct the address under health, or check DNS on dbbot's machine."},
	ops.ConnectionRefused: {"nothing listens there", "Start the application, or correct host and port."},
	ops.NoTLS:             {"it does not use TLS at that port", "Write http:// or the port that speaks TLS."},
	ops.NoAnswer:          {"no answer within " + ops.Duration(CheckTimeout).String(), "Is the machine up, the process stuck, or a firewall between them?"},
	ops.NoRoute:           {"there is no route to it", "Check network and firewall between dbbot and the application."},
	ops.ConnectionClosed:  {"it closed the connection", "Did it restart? Does another program use that port?"},
	"":                    {"it could not be read", "Open the address in a browser, or with curl -v."},
}

// unreachableFinding explains why there was no answer. It does not show the text of the error, which contains the whole
// address.
func (p *probe) unreachableFinding() ops.Finding {
	fault := unreachableTexts.Explain(p.failureCode(), p.err)
	return ops.Finding{
		Severity: ops.Critical, Summary: fault.Message,
		Why: "The application is down, or dbbot cannot reach it.", Fix: fault.HintText(),
	}
}

func (p *probe) failureCode() string {
	text := p.err.Error() // net/http has no types for some errors
	switch {
	case p.certificateError != nil:
		return certificateRefused
	case strings.Contains(text, "HTTP response to HTTPS client"):
		return ops.NoTLS
	case errors.Is(p.err, context.DeadlineExceeded), errors.Is(p.err, context.Canceled):
		return ops.NoAnswer
	case strings.Contains(text, "server closed idle connection"):
		return ops.ConnectionClosed
	}
	return ops.ConnectionFailureCode(p.err)
}

// encryptionFinding judges whether the connection is encrypted, and its certificate.
func (p *probe) encryptionFinding() ops.Finding {
	switch {
	case len(p.certificates) > 0:
		check := ops.SummarizeCertificate(p.certificates, p.certificateError).Finding(httpsTopic, p.startedAt)
		if check.Severity == ops.OK && p.firstURL.Scheme == "http" {
			check.Summary += ", and http redirects there"
		}
		return check
	case p.finalURL.Scheme == "https":
		return ops.Finding{
			Topic: httpsTopic, Severity: ops.Unknown, Summary: "no certificate received", Why: "TLS did not start.",
			Fix: ops.Words("First fix why the endpoint does not answer."),
		}
	case p.isPublic():
		return ops.Finding{
			Topic: httpsTopic, Severity: ops.Critical, Summary: "plain http on a public host",
			Why: "Anyone on the network path can read and change all data, including passwords.",
			Fix: ops.Words("Serve it over HTTPS, and redirect http there."),
		}
	}
	return ops.Finding{Topic: httpsTopic, Severity: ops.OK, Summary: "plain http, within a private network"}
}

// privateHostPattern matches host names that no public DNS server knows (RFC 2606, 6761, 6762 and 8375, and ICANN's
// .internal).
var privateHostPattern = lazyregexp.New(`^[^.]*$|\.(?:localhost|local|internal|test|home\.arpa|lan|svc)$`)

// isPublic reports whether the host can be reached from the internet, as far as its name and address tell.
func (p *probe) isPublic() bool {
	host := strings.ToLower(strings.TrimSuffix(p.finalURL.Hostname(), "."))
	address := p.peerAddress
	if ip, err := netip.ParseAddr(host); err == nil {
		address = ip.Unmap()
	} else if privateHostPattern.MatchString(host) {
		return false
	}
	return !address.IsValid() || ops.IsPublicAddress(address)
}
