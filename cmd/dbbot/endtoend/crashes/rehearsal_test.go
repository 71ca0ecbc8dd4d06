package crashes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const rehearsalConfig = `slack: {team: T0DEMO, channel: C0DBOPS}
groups: {engineers: {usergroups: [S0ENGINEER]}, leads: {users: [U0LEE]}}
policy:
  - environments: ["*"]
    operate: {allow: [engineers]}
    change: {allow: [engineers], approve: {by: [leads], count: 1}}
state: {url: "${DBBOT_STATE_URL}"}
audit: {key: "${DBBOT_AUDIT_KEY}"}
http: {listen: "127.0.0.1:0"}
platform: {neon: {api: "${NEON_API}"}}
databases:
  - name: shop
    environment: staging
    url: %q
    backup_url: %q
    restore_url: %[2]q
    provider: %q
    backup: {store: "file://%s"}
    migrations: {tool: golang-migrate, dir: %q, rehearse: rows, rehearsal_url: %q}
`

// The only instance is killed when the copy for a rehearsal is complete. The next one removes it at its start.
func TestCrashDuringRehearsalLeavesCopyThatNextInstanceRemoves(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, provider := range map[string]string{"from a backup": "", "on a branch": "neon://shop/main"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newCrashEnvironment(t)
			shop, copies := programtest.NewShop(t, h.world.Databases), clustertest.Start(t, nil).URL("postgres")
			neon := h.world.Neon
			h.file = filepath.Join(t.TempDir(), "dbbot.yml")
			text := fmt.Appendf(nil, rehearsalConfig, shop.URL, shop.BackupURL, provider, shop.Store, shop.Dir, copies)
			if err := os.WriteFile(h.file, text, 0o600); err != nil {
				t.Fatal(err)
			}
			state, copiesConn, branches := h.connectToState(t), clustertest.Connect(t, copies), neon.BranchNames()
			hasCopy := func() bool {
				databases := worldtest.QueryText(t, copiesConn,
					`SELECT count(*)::text FROM pg_database WHERE datname ~ '^dbbot_scratch_[a-z0-9]{10}$'`)
				return databases != "0" || !slices.Equal(neon.BranchNames(), branches)
			}
			crashing := h.startInstance("copied")
			last := h.requestChange(t, state, "backup now shop", 0)
			if ended := h.waitForEnd(t, state, last); ended != "succeeded" {
				t.Fatalf("state of the backup = %s, want succeeded", ended)
			}
			h.requestChange(t, state, "migrate up 1 shop", last)
			h.waitUntil("the instance is killed", func() bool { return !crashing.IsRunning() })
			if left := h.findLeftovers(t); len(left) > 0 || !hasCopy() {
				t.Fatalf("leftovers = %q, want only the copy", left)
			}
			successor := h.startInstance("")
			h.waitUntil("the copy is removed", func() bool { return !hasCopy() })
			successor.Stop()
		})
	}
}
