package backup

import (
	"strings"
	"testing"
	"time"
)

// Each letter is a backup, newest first. The letter means its server, and a capital letter means another environment.
func TestStoreSharedByInstallationsIsDetectedAndNotPruned(t *testing.T) {
	for backups, want := range map[string]bool{
		"":                               false,
		"aaaaaaaa":                       false,
		"abbbbbbb":                       false, // the server was upgraded
		"aabbcccc":                       false, // two upgrades
		"ababababab":                     true,
		"aaaabaaa":                       true,
		"aaAaaa":                         true,
		"aBBB":                           true,
		"aaa" + expiredForeignBackups(7): false, // the other server's backups are too old to count
	} {
		all := nightlyBackups(len(backups), func(b *Backup) { b.Environment = "production" })
		for i, letter := range backups {
			all[i].Server.SystemID = strings.ToLower(string(letter))
			if letter < 'a' {
				all[i].Environment = "staging"
			}
		}
		if got := IsStoreSharedByInstallations(all); got != want {
			t.Errorf("%s: shared = %t, want %t", backups, got, want)
		}
		stays := 0
		for _, v := range (RetentionRules{Last: 2}).DecideRetention(all, time.Now(), time.UTC) {
			if v.Stays {
				stays++
			}
		}
		if len(all) > 2 && want != (stays == len(all)) {
			t.Errorf("%s: %d backups are kept, want all kept: %t", backups, stays, want)
		}
	}
}

// expiredForeignBackups returns backups of one server for 35 days, after those of another environment.
func expiredForeignBackups(n int) string { return strings.Repeat("a", 35) + strings.Repeat("B", n) }
