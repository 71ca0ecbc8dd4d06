package check

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// `dbbot check` finds channels that nobody reads, and groups in which nobody can approve.
func TestCheckReportsUnusableSlackChannelsGroupsAndPeople(t *testing.T) {
	t.Parallel()
	vars, _ := programtest.StartSlack(t, func(c *workspace.Config) {
		c.Channels = append(c.Channels,
			workspace.Channel{ID: "C0ALONE", Name: "alone", Kind: workspace.Public, Members: []string{"U0ANA"}},
			workspace.Channel{ID: "C0SHUT", Name: "shut", Kind: workspace.Private, Members: []string{"U0ANA"}})
	})
	vars["DATABASE_URL"] = clustertest.NewDatabase(t)
	for _, tt := range []struct {
		file     string
		code     int
		wantText []string
	}{
		{
			"    channel: C0ORDERS\nslack: {channel: C0DBOPS}\ngroups: {leads: {usergroups: [S0LEADS], users: [U0LEE]}}\n", 0,
			[]string{"2 channels, 1 user group and 1 person found in Slack", "the app-level token works"},
		},
		{
			"    channel: C0ALONE\nslack: {channel: C0NOPE}\naudit: {channel: C0SHUT}\ngroups: {leads: {usergroups: [S0NOPE, S0LEADS], users: [U0DAN, U0GUS, U0NOPE]}}\n", 1,
			[]string{
				"dbbot is not in #alone (channel of ", "→ Invite it there: /invite @dbbot", "channel C0NOPE (slack.channel) does not exist, or is private", "channel C0SHUT (audit.channel) does not exist",
				"user group S0NOPE (groups: leads) does not exist", "person U0NOPE (groups: leads) does not exist", "person U0DAN (groups: leads) is not a full member (deleted)", "U0GUS (groups: leads) is not a full member (guest)",
			},
		},
		{
			"    channel: C0PARTNER\n", 0, []string{"#partner (channel of ", "is shared with another organisation"},
		},
	} {
		code, out, errs := programtest.Run(t, vars, "check", "-c", configtest.WriteFile(t, configtest.SmallFile+tt.file))
		for _, words := range tt.wantText {
			if !strings.Contains(out, words) {
				t.Errorf("the output lacks %q", words)
			}
		}
		if code != tt.code || t.Failed() {
			t.Errorf("exit %d, want %d:\n%s%s", code, tt.code, out, errs)
		}
	}
}

// If a proxy inspects TLS, the error names the host and the variable that helps.
func TestCheckExplainsUntrustedSlackCertificate(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	proxy := httptest.NewUnstartedServer(http.NotFoundHandler())
	proxy.Config.ErrorLog = log.New(io.Discard, "", 0)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // the program trusts the usual key of the test servers
	if err != nil {
		t.Fatal(err)
	}
	form := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	own, err := x509.CreateCertificate(rand.Reader, form, form, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	proxy.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{own}, PrivateKey: key}}}
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	vars, _ := programtest.StartSlack(t, nil)
	vars = configtest.WithVariables(vars, "DATABASE_URL", clustertest.NewDatabase(t), "SLACK_API_URL", proxy.URL+"/api/")
	code, out, _ := programtest.Run(t, vars, "check")
	host := strings.TrimPrefix(proxy.URL, "https://")
	if code != 1 || !strings.Contains(out, "Slack could not be reached: "+host+" has a certificate that this machine does not trust") || !strings.Contains(out, "SSL_CERT_FILE") {
		t.Errorf("exit %d, want 1 and advice about the certificate:\n%s", code, out)
	}
}
