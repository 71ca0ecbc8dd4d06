package procedure_test

import (
	"os/exec"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// roleSettingsSQL has two settings of the team, and three of Supabase.
const roleSettingsSQL = `ALTER ROLE anon SET statement_timeout = '20s';
	ALTER ROLE authenticator SET pgrst.db_pre_request = 'public.check_request';
	ALTER ROLE authenticator SET pgrst.jwt_secret = 'old'; ALTER ROLE supabase_auth_admin SET search_path = auth;
	ALTER ROLE supabase_read_only_user SET default_transaction_read_only = on`

// addRoles stores the roles of the project in a backup.
func (s supabaseProject) addRoles(source *restore.Source) {
	programs, err := clients.FindProgramsOrNewer(source.Backup.Server.Major)
	Must(s.t, err)
	args := []string{"--globals-only", "--no-role-passwords", "--dbname=" + s.url}
	script, err := exec.CommandContext(s.t.Context(), programs.DumpAllPath, args...).Output()
	Must(s.t, err)

	source.Backup.Globals = &backup.File{Name: "globals.sql", Size: int64(len(script)), SHA256: SHA256Hex(script)}
	source.Store.(MemoryStore)[source.Backup.ID.FilePath("globals.sql")] = script
}

func TestNewSupabaseProjectIsToldWhichRoleSettingsItLacks(t *testing.T) {
	t.Parallel()
	old, p := newSupabaseProject(t), newSupabaseProject(t)
	clustertest.Exec(t, old.adminURL, roleSettingsSQL)
	clustertest.Exec(t, p.adminURL, "ALTER ROLE anon SET statement_timeout = '3s'")
	source := TakeBackup(t, old.url, BackupFormat{})
	old.addRoles(&source)

	report := p.restore(source,
		"statement_timeout of the role anon is not restored", "pgrst.db_pre_request of the role authenticator")
	clustertest.Exec(t, p.adminURL, backup.FormatRepairScript(report.IncompleteObjects))
	p.restore(source)
}
