package clients

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

func TestConninfoIsBuiltFromURLWithoutPassword(t *testing.T) {
	for name, test := range map[string]struct {
		call     Command
		info     string
		password string
		env      []string
	}{
		"a URL": {
			Command{URL: "postgres://app:hunter2@db:5433/shop?sslmode=disable"},
			"host='db' port='5433' user='app' dbname='shop' sslmode='disable'", "hunter2", nil,
		},
		"keywords": {
			Command{URL: `host=db user=app password='hun\'ter 2' dbname = 'my shop' sslmode=disable`},
			"host='db' port='5432' user='app' dbname='my shop' sslmode='disable'", "hun'ter 2", nil,
		},
		"special characters in the name": {
			Command{URL: "postgres://app@db/postgres?sslmode=disable", Database: `-x' host=evil\ `},
			`host='db' port='5432' user='app' dbname='-x\' host=evil\\ ' sslmode='disable'`, "", nil,
		},
		"a name in the URL": {
			Command{URL: "postgres://app@db/host%3Devil%20port%3D1?sslmode=disable"},
			`host='db' port='5432' user='app' dbname='host=evil port=1' sslmode='disable'`, "", nil,
		},
		"several hosts": {
			Command{URL: "postgres://app@one:1,two,[::1]:3/shop?sslmode=disable&target_session_attrs=read-write"},
			`host='one,two,::1' port='1,,3' user='app' dbname='shop' sslmode='disable' target_session_attrs='read-write'`, "", nil,
		},
		"one of several": {
			Command{URL: "postgres://app@one:1,two/shop?sslmode=disable", Endpoint: connect.Endpoint{Host: "two", Address: "192.0.2.7", Port: 5432}},
			`hostaddr='192.0.2.7' host='two' port='5432' user='app' dbname='shop' sslmode='disable'`, "", nil,
		},
		"a socket": {
			Command{URL: "postgres:///shop?host=/run/pg&user=app&sslmode=disable"},
			`host='/run/pg' port='5432' user='app' dbname='shop' sslmode='disable'`, "", nil,
		},
		"settings": {
			Command{
				URL: "postgres://app@db/shop?sslmode=disable&role=the%20owner&schema=x&pgbouncer=true&application_name=other&options=-c%20work_mem%3D1MB", ApplicationName: "dbbot backup 1",
				SessionOptions: []string{connect.FormatOption("lock_timeout", "1 s")},
			},
			`host='db' port='5432' user='app' dbname='shop' sslmode='disable' application_name='dbbot backup 1' options='-c role=the\\ owner -c work_mem=1MB -c lock_timeout=1\\ s'`, "", nil,
		},
		"a public address": {
			call: Command{URL: "postgres://app@db/shop?hostaddr=192.0.2.7"},
			info: `hostaddr='192.0.2.7' host='db' port='5432' user='app' dbname='shop' sslmode='require'`,
			env:  []string{"PGREQUIREAUTH=!password"},
		},
		"a private address": {
			call: Command{URL: "postgres://app@10.0.0.7/shop"},
			info: `host='10.0.0.7' port='5432' user='app' dbname='shop'`,
		},
		"a provider with a public authority": {
			call: Command{URL: "postgres://app@ep-a.eu.aws.neon.tech/shop?sslmode=require"},
			info: `host='ep-a.eu.aws.neon.tech' port='5432' user='app' dbname='shop' sslmode='verify-full' ` +
				`sslrootcert='{authorities}'`,
		},
		"parameter unknown to an old libpq": {
			Command{URL: "postgres://app@db/shop?sslmode=disable&require_auth=scram-sha-256"},
			`host='db' port='5432' user='app' dbname='shop' sslmode='disable'`, "",
			[]string{"PGREQUIREAUTH=scram-sha-256"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := test.call.buildConnection(t.Context())
			if err != nil || got.conninfo != test.info || got.password != test.password || !slices.Equal(got.env, test.env) {
				t.Errorf("connection = %s, %q, %q, %v\nwant %s, %q, %q",
					got.conninfo, got.password, got.env, err, test.info, test.password, test.env)
			}
		})
	}
}

func TestInvalidConnectionStringIsRejectedWithoutLeakingPassword(t *testing.T) {
	for name, url := range map[string]ops.Secret{
		"no URL":                "http://app:hunter2@db/shop",
		"open quote":            "host=db password='hunter2",
		"keyword without value": "host=db hunter2",
		"a passphrase":          "postgres://app@db/shop?sslmode=disable&sslpassword=hunter2",
		"two lines":             "postgres://app:hun%0Ater2@db/shop?sslmode=disable",
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Command{URL: url}.buildConnection(t.Context())
			if err == nil || strings.Contains(err.Error(), "hun") {
				t.Errorf("error = %v, want one without the password", err)
			}
		})
	}
}

func TestPassfileLineEscapesColonsAndBackslashes(t *testing.T) {
	if got := formatPassfileLine(`a:b\c'd`); got != `*:*:*:*:a\:b\\c'd`+"\n" {
		t.Errorf("line = %q, want colons and backslashes escaped", got)
	}
}
