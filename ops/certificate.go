package ops

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"math"
	"strings"
	"time"
)

// Certificate is a summary of the certificate that a server sent in a TLS handshake.
type Certificate struct {
	HostNames   []string // the first few host names and addresses for which it is valid
	Issuer      string
	NotBefore   time.Time
	NotAfter    time.Time
	VerifyError error // nil if the certificate is trusted or nobody checked it
}

const (
	// The first two constants say how long before its expiry a certificate becomes a warning or critical. Certificates with a life of
	// ninety days are renewed thirty days before they expire, so after twenty-one days more than one renewal has failed. For certificates
	// with a shorter life, the limits are a quarter and a twelfth of that life, which gives about the same for ninety days.
	warningBeforeExpiry  = 21 * 24 * time.Hour
	criticalBeforeExpiry = 7 * 24 * time.Hour
	warningLifeDivisor   = 4
	criticalLifeDivisor  = 12

	maxCertificateNames      = 3
	maxCertificateNameLength = 80 // characters
)

// SummarizeCertificate describes the first certificate of the chain, which is the server's own. verifyError is the result of its
// verification.
func SummarizeCertificate(chain []*x509.Certificate, verifyError error) Certificate {
	if len(chain) == 0 {
		return Certificate{VerifyError: verifyError}
	}
	own := chain[0]
	issuer := cmp.Or(strings.Join(own.Issuer.Organization, ", "), own.Issuer.CommonName)
	c := Certificate{
		Issuer:      Printable(issuer, maxCertificateNameLength),
		NotBefore:   own.NotBefore,
		NotAfter:    own.NotAfter,
		VerifyError: verifyError,
	}
	for _, name := range own.DNSNames {
		c.HostNames = append(c.HostNames, Printable(name, maxCertificateNameLength))
	}
	for _, ip := range own.IPAddresses {
		c.HostNames = append(c.HostNames, ip.String())
	}
	if more := len(c.HostNames) - maxCertificateNames; more > 0 {
		c.HostNames = append(c.HostNames[:maxCertificateNames:maxCertificateNames], fmt.Sprintf("%d more", more))
	}
	return c
}

func (c Certificate) Finding(topic Topic, now time.Time) Finding {
	finding := Finding{Topic: topic, Severity: OK, Summary: c.describe(now, "")}
	left, life := c.NotAfter.Sub(now), c.NotAfter.Sub(c.NotBefore)
	setCritical := func(why, fix string) { finding.Severity, finding.Why, finding.Fix = Critical, why, Words(fix) }
	const renew = "Renew it, and find out why that did not happen by itself."
	failure := ConnectionFailureCode(c.VerifyError)
	switch {
	case !c.NotAfter.IsZero() && left <= 0:
		setCritical("Clients refuse an expired certificate.", renew)
	case failure == OtherHostName:
		finding.Summary = c.describe(now, "made for other hosts, ")
		setCritical("Clients refuse a certificate of another name.", "Have one made for the host name in the address, or use the name that is in it.")
	case failure == UnknownAuthority:
		finding.Summary = c.describe(now, "signed by nobody known here, ")
		setCritical("Clients refuse a certificate that no authority they know has signed.",
			"Let a public authority sign it, and send its intermediate certificates too. For an authority of your own, set SSL_CERT_FILE for dbbot.")
	case c.VerifyError != nil:
		finding.Summary = c.describe(now, "not valid, ")
		setCritical("Clients refuse a certificate that is not valid.", "Have a new one made.")
	case left < min(criticalBeforeExpiry, life/criticalLifeDivisor):
		setCritical("Clients refuse it from then on.", renew)
	case left < min(warningBeforeExpiry, life/warningLifeDivisor):
		finding.Severity, finding.Fix = Warning, Words(renew)
		finding.Why = "It should already have been renewed. Clients refuse an expired certificate."
	}
	return finding
}

// describe returns the expiry date, the host names and the issuer. problem comes before the date and may be empty.
func (c Certificate) describe(now time.Time, problem string) string {
	if c.NotAfter.IsZero() {
		return "certificate could not be read"
	}
	text := "certificate " + problem + "ends in " + formatDays(c.NotAfter.Sub(now))
	if !c.NotAfter.After(now) {
		text = "certificate " + problem + "ended " + formatDays(now.Sub(c.NotAfter)) + " ago"
	}
	text += ", on " + c.NotAfter.UTC().Format("2006-01-02")
	if len(c.HostNames) > 0 {
		text += "; for " + strings.Join(c.HostNames, ", ")
	}
	if c.Issuer != "" {
		text += "; by " + c.Issuer
	}
	return text
}

func formatDays(d time.Duration) string {
	if d < 48*time.Hour {
		return FormatCount(int(math.Round(d.Hours())), "hour")
	}
	return FormatCount(int(d.Hours()/24), "day")
}
