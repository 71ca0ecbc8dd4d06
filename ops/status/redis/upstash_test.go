package redis

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Upstash's INFO has no uptime, and its memory values do not count.
func TestUpstashMemoryIsJudgedByDataSize(t *testing.T) {
	t.Parallel()
	const lines = "# Server\r\nupstash_version:1.19.8\r\nredis_version:8.4.0\r\n# Clients\r\nconnected_clients:3\r\nmaxclients:10000\r\n# Memory\r\nused_memory:0\r\nmaxmemory:67108864\r\n" +
		"# Persistence\r\ntotal_data_size:SIZE\r\nmax_data_size:250000000\r\n# Stats\r\nevicted_keys:0\r\n"
	for _, tt := range []struct {
		size, policy     string
		memory, eviction ops.Severity
		wantText         string
	}{
		{"1000000", "noeviction", ops.OK, ops.OK, "of 238 MB of data, 0%"},
		{"249900000", "noeviction", ops.Critical, ops.OK, "238 MB of 238 MB of data, 100%"},
		{"249900000", "optimistic-volatile", ops.OK, ops.Warning, "100%"},
	} {
		info := parseInfo(strings.Replace(lines, "SIZE", tt.size, 1) + "maxmemory_policy:" + tt.policy + "\r\n")
		n := &node{info: info, latency: 20 * time.Millisecond, anonymousAccess: accessDenied, slowLogError: errNotOffered, configError: errNotOffered, address: Address{IsEncrypted: true, HasPassword: true}}
		for _, f := range n.findings() {
			want := map[string]ops.Severity{ServerTopic.Title: ops.OK, MemoryTopic.Title: tt.memory, EvictionTopic.Title: tt.eviction}
			if severity, judged := want[f.Title]; judged && f.Severity != severity || f.Topic == MemoryTopic &&
				!strings.Contains(f.Summary, tt.wantText) || strings.Contains(f.Fix.Verbatim(), "CONFIG SET") {
				t.Errorf("%s with %s: %+v, want %s without CONFIG SET", tt.policy, tt.size, f, severity)
			}
		}
	}
}
