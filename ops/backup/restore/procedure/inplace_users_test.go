package procedure_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// manyUsersSQL has more users than one query looks up.
const manyUsersSQL = `CREATE TABLE profiles (id uuid PRIMARY KEY REFERENCES auth.users);
	INSERT INTO auth.users (id, email) SELECT md5(n::text)::uuid, n || '@example.com' FROM generate_series(1, 5002) n;
	INSERT INTO profiles SELECT id FROM auth.users; INSERT INTO auth.refresh_tokens (token) VALUES ('old')`

// resetAndLoginsSQL has a user who has signed in again, and one from a seed file with an old date.
const resetAndLoginsSQL = `DELETE FROM profiles; DELETE FROM auth.refresh_tokens; DELETE FROM auth.users;
	INSERT INTO auth.users (id, email, created_at)
		VALUES (md5('again')::uuid, '5@example.com', now()), (md5('seed')::uuid, 'seed@example.com', '2020-01-01');
	INSERT INTO profiles SELECT id FROM auth.users; INSERT INTO auth.refresh_tokens (token) VALUES ('new')`

func (s supabaseProject) expectRemovedUsers(source restore.Source, want int64) {
	s.t.Helper()
	preview, err := previewRestoreOver(s.t.Context(), source, s.target)
	Must(s.t, err)
	if got := preview.CountRemovedUsers(); got != want {
		s.t.Fatalf("accounts that the preview removes = %d, want %d", got, want)
	}
}

func TestUsersOfBackupReplaceNewAccountsOnlyAsApproved(t *testing.T) {
	t.Parallel()
	p := newSupabaseProject(t)
	clustertest.Exec(t, p.url, manyUsersSQL)
	source := TakeBackup(t, p.url, BackupFormat{HasZstd: true, IsEncrypted: true})
	folder := TakeBackup(t, p.url, BackupFormat{IsDirectory: true})
	p.expectRemovedUsers(source, 0)

	clustertest.Exec(t, p.url, resetAndLoginsSQL)
	p.expectRemovedUsers(source, 2)
	p.expectRemovedUsers(folder, 0) // its users are not read while an older account exists

	clustertest.Exec(t, p.url, "UPDATE auth.users SET created_at = now()")
	p.expectRemovedUsers(folder, 2)

	for _, survivor := range []string{"1", "5002"} {
		clustertest.Exec(t, p.url, "INSERT INTO auth.users (id) VALUES (md5('"+survivor+"')::uuid)")
		p.expectRemovedUsers(source, 0)
		clustertest.Exec(t, p.url, "DELETE FROM auth.users WHERE email IS NULL")
	}

	resetState := p.readState()
	p.target.MaxRemovedUsers = 2
	_, err := restoreOver(t.Context(), source, p.target, func(phase string, _, _ int64) {
		if phase == "saving the schema" { // after the preview, and before the locks
			clustertest.Exec(t, p.url, "INSERT INTO auth.users (id) VALUES (md5('late')::uuid)")
		}
	})
	if want := "remove 3 new accounts, but the approval was for 2"; !strings.Contains(ops.ErrorMessage(err, ""), want) {
		t.Fatalf("restore after another login = %v, want %q", err, want)
	}
	p.expectState("after the refusal", resetState)

	p.target.MaxRemovedUsers = 3
	report := p.restore(source)
	if report.RemovedUsers != 3 {
		t.Errorf("removed accounts = %d, want 3", report.RemovedUsers)
	}
	p.expectValue("SELECT (count(*), count(p.id)) FROM auth.users LEFT JOIN profiles p USING (id)", "(5002,5002)")
	p.expectValue("SELECT (token, nextval('auth.refresh_tokens_id_seq')) FROM auth.refresh_tokens", "(old,3)")

	p.undo(report.RetainedName)
	p.expectState("after the undo", resetState)
	p.expectValue("SELECT (count(*), min(email)) FROM auth.users", "(3,5@example.com)")
}
