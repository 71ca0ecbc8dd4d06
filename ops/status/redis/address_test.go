package redis

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
)

func TestRedisAddressParserAcceptsSingleSentinelAndClusterURLs(t *testing.T) {
	for text, want := range map[string]Address{
		"redis://cache":                                     {Hosts: []string{"cache:6379"}},
		"redis://:pw@cache:7000/3":                          {Hosts: []string{"cache:7000"}, HasPassword: true},
		"rediss://app:pw@cache":                             {Hosts: []string{"cache:6379"}, IsEncrypted: true, HasPassword: true},
		" redis://cache?family=0&maxRetriesPerRequest=5\n":  {Hosts: []string{"cache:6379"}},
		"rediss://cache?ssl_cert_reqs=required":             {Hosts: []string{"cache:6379"}, IsEncrypted: true},
		"unix:///run/redis.sock":                            {Hosts: []string{"/run/redis.sock"}, IsSocket: true},
		"redis://s1:26379/2?master_name=shop":               {Hosts: []string{"s1:26379"}, IsSentinel: true},
		"rediss://s1:1?addr=s2:2&master_name=m&password=pw": {Hosts: []string{"s1:1", "s2:2"}, IsSentinel: true, IsEncrypted: true, HasPassword: true},
		"redis://:sentinels@s1:26379?master_name=shop":      {Hosts: []string{"s1:26379"}, IsSentinel: true},
		"redis://a:pw@n1:1?addr=n2:2&addr=n3:3":             {Hosts: []string{"n1:1", "n2:2", "n3:3"}, IsCluster: true, HasPassword: true},
		"rediss://n1:1/0?cluster=true":                      {Hosts: []string{"n1:1"}, IsCluster: true, IsEncrypted: true},
		"redis://n1:1?cluster=false":                        {Hosts: []string{"n1:1"}},
	} {
		if got, err := ParseAddress(ops.Secret(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestRedisAddressParserRejectsBadURLsWithoutRevealingPassword(t *testing.T) {
	for text, wantText := range map[string]string{
		"redis://user:hunter2@host:63a79/0": "not a valid address",
		"http://cache":                      "web interface",
		"https://hunter2.upstash.io":        "web interface",
		"redis-cli --tls -u redis://default:hunter2@x.upstash.io:6379": "is a command",
		"redis://cache/many":                              "not a valid address",
		"redis://cache?master_nam=shop":                   "not a valid address",
		"redis://s1?master_name=shop&cluster=true":        "not a valid address",
		"redis://n1?addr=n2":                              "not a valid address",
		"redis://n1/3?addr=n2:2":                          "not a valid address",
		"redis://n1?cluster=true&hunter2=1":               "not a valid address",
		"rediss://:hunter2@cache?skip_verify=true":        "certificate check",
		"rediss://:hunter2@cache?ssl_cert_reqs=none":      "certificate check",
		"rediss://s1?skip_verify=1&master_name=shop":      "certificate check",
		"rediss://n1?skip_verify=true&cluster=true":       "certificate check",
		"redis://s1?master_name=shop&sentinel_password=x": "not a valid address",
	} {
		_, err := ParseAddress(ops.Secret(text))
		userErr, ok := errors.AsType[*ops.Error](err)
		if !ok || !strings.Contains(userErr.Message, wantText) || userErr.Hint == "" ||
			strings.Contains(userErr.Message+userErr.Hint, "hunter2") || userErr.Cause != nil {
			t.Errorf("%s: %v, want %q with a hint and no password", text, err, wantText)
		}
	}
}

// The limits in the URL are ignored.
func TestRedisClientLimitsOverrideTimeoutsAndPoolSizeInURL(t *testing.T) {
	for _, text := range []string{
		"redis://cache?dial_timeout=30s&max_retries=9&pool_size=900", "redis://s1?master_name=m&read_timeout=1m&pool_size=900",
		"redis://n1?cluster=true&pool_timeout=1m&max_redirects=90",
	} {
		o, err := ParseOptions(ops.Secret(text))
		if err != nil {
			t.Fatalf("ParseOptions(%s): %v", text, err)
		}
		LimitOptions(o, time.Second, 7)
		if o.DialTimeout != time.Second || o.ReadTimeout != time.Second || o.PoolTimeout != time.Second ||
			o.MaxRetries != -1 || o.PoolSize != 7 || o.MaxRedirects != 0 || !o.ContextTimeoutEnabled {
			t.Errorf("%s: %+v, want timeouts of 1s, a pool of 7 and no retries", text, o)
		}
	}
}

// The certificate must have the name in the URL, also for all nodes of a cluster. A server that a Sentinel names must have its
// own.
func TestRedisTLSServerNameComesFromURLExceptForSentinel(t *testing.T) {
	for text, want := range map[string]string{
		"rediss://cache": "cache", "rediss://n1?addr=n2:2": "n1", "rediss://s1?master_name=shop": "",
	} {
		o, err := ParseOptions(ops.Secret(text))
		if err != nil || o.TLSConfig.ServerName != want || o.TLSConfig.InsecureSkipVerify {
			t.Errorf("%s: server name = %q, %v; want %q, verified", text, o.TLSConfig.ServerName, err, want)
		}
	}
}
