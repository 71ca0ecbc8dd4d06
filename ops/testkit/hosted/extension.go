package hosted

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// OfferExtension lets the server create an extension with this script, without changing the installation. The extension
// is trusted: the owner of a database may create it, and its objects then belong to the superuser.
// It returns false if the server has no setting for another folder. Debian's builds have one, and all since PostgreSQL 18.
func (s Server) OfferExtension(tb testing.TB, name, script string) bool {
	tb.Helper()
	const settingSQL = `SELECT coalesce(min(name), '') FROM pg_settings WHERE name IN ('extension_control_path', 'extension_destdir')`
	setting := clustertest.QueryText(tb, s.SuperuserURL(), settingSQL)
	if setting == "" {
		return false
	}

	root := filepath.Join(s.Cluster.Dir, "extensions")
	value, dir := "$system:"+root, filepath.Join(root, "extension")
	if setting == "extension_destdir" { // a prefix for the usual path
		shareDir := clustertest.QueryText(tb, s.SuperuserURL(), "SELECT setting FROM pg_config WHERE name = 'SHAREDIR'")
		value, dir = root, filepath.Join(root, shareDir, "extension")
		s.listAsAvailable(tb, name)
	}

	err := errors.Join(
		os.MkdirAll(dir, 0o755),
		os.WriteFile(filepath.Join(dir, name+".control"), []byte("default_version = '1'\ntrusted = true\n"), 0o644),
		os.WriteFile(filepath.Join(dir, name+"--1.sql"), []byte(script), 0o644),
	)
	testkit.FailOnError(tb, err)
	s.changeSetting(tb, setting, value)
	return true
}

// listAsAvailable adds an extension to pg_available_extensions, which does not look into Debian's other folder.
func (s Server) listAsAvailable(tb testing.TB, name string) {
	tb.Helper()
	view := clustertest.QueryText(tb, s.SuperuserURL(), "SELECT rtrim(pg_get_viewdef('pg_available_extensions'), ';')")
	clustertest.Exec(tb, s.SuperuserURL(), "SET allow_system_table_mods = on",
		"CREATE OR REPLACE VIEW pg_catalog.pg_available_extensions AS "+view+" UNION SELECT '"+name+"', '1', '1', NULL")
}

// changeSetting waits until new sessions have the value.
func (s Server) changeSetting(tb testing.TB, name, value string) {
	tb.Helper()
	assignment := name + " = " + ops.QuoteLiteral(value)
	clustertest.Exec(tb, s.SuperuserURL(),
		"SET "+assignment, // ALTER SYSTEM accepts only settings that its session knows
		"ALTER SYSTEM SET "+assignment, "SELECT pg_reload_conf()")
	clustertest.WaitUntil(tb, "the server has read "+name, func() bool {
		return clustertest.QueryText(tb, s.SuperuserURL(), "SELECT coalesce(current_setting('"+name+"', true), '')") == value
	})
}
