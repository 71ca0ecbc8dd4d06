package clustertest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
)

// PrivateLocale exists only on a server of StartWithPrivateLocale.
const PrivateLocale = "en_ZZ.utf8"

// StartWithPrivateLocale starts a server whose databases have a locale that other servers of this machine lack, as in a
// container. It skips the test unless the machine has the locale C.utf8 of GNU's C library.
func StartWithPrivateLocale(tb testing.TB, own map[string]string) *privateserver.Cluster {
	tb.Helper()
	const original = "/usr/lib/locale/C.utf8"
	if _, err := os.Stat(original); err != nil {
		tb.Skip("needs " + original)
	}
	binaries, err := FindBinaries(tb.Context())
	testkit.FailOnError(tb, err)

	dir, err := os.MkdirTemp("", "dbbot-test-locale-") // the server's user may not enter the test's own folder
	testkit.FailOnError(tb, err)
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })

	script := fmt.Sprintf("#!/bin/sh\nLOCPATH=%q exec %q \"$@\"\n", dir, binaries.Path("postgres"))
	testkit.FailOnError(tb, errors.Join(
		os.Chmod(dir, 0o755),
		os.Symlink(original, filepath.Join(dir, PrivateLocale)),
		os.Symlink(binaries.Path("initdb"), filepath.Join(dir, "initdb")),
		os.WriteFile(filepath.Join(dir, "postgres"), []byte(script), 0o755),
	))

	cluster := StartVersion(tb, privateserver.Binaries{Dir: dir, Major: binaries.Major}, addDefaultSettings(own), nil)
	setLocale(tb, cluster.URL("postgres"), PrivateLocale)
	return cluster
}

// UseEnglishLocale gives a new server the usual locale of providers, if the machine has it.
func UseEnglishLocale(tb testing.TB, superuserURL string) {
	tb.Helper()
	const countSQL = "SELECT count(*)::text FROM pg_collation WHERE collname = 'en_US'"
	if QueryText(tb, superuserURL, countSQL) != "0" {
		setLocale(tb, superuserURL, "en_US.UTF-8")
	}
}

// setLocale changes all databases and templates. That is safe only while no index on text exists.
func setLocale(tb testing.TB, superuserURL, locale string) {
	tb.Helper()
	name := ops.QuoteLiteral(locale)
	Exec(tb, superuserURL, "UPDATE pg_database SET datcollate = "+name+", datctype = "+name)
}
