package planner

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/golang-migrate/migrate/v4/source/iofs"
	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops"
)

// writeFolder creates a folder with files of one statement. A name that ends in "/" is a directory, "name=text" sets the text, and
// "name>target" is a link.
func writeFolder(t testing.TB, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		name, text, given := strings.Cut(name, "=")
		if !given {
			text = "SELECT 1;"
		}
		name, target, link := strings.Cut(name, ">")
		path := filepath.Join(dir, name)
		parent := filepath.Dir(path)
		if strings.HasSuffix(name, "/") {
			parent = path
		}
		err := os.MkdirAll(parent, 0o700)
		switch {
		case err != nil || parent == path || strings.HasSuffix(name, "/"):
		case link:
			err = os.Symlink(target, path)
		default:
			err = os.WriteFile(path, []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func loadFolder(t testing.TB, tool Tool, names ...string) MigrationSet {
	t.Helper()
	set, err := Folder{Tool: tool, Dir: writeFolder(t, names...)}.Load()
	if err != nil {
		t.Fatal(err)
	}
	return set
}

type loadCases map[string]struct {
	tool    Tool
	entries []string
	want    string
}

func TestLoadSortsMigrationsAndReportsFaultsAndIgnoredFiles(t *testing.T) {
	checkLoadCases(t, loadCases{
		"numbers sort as numbers": {
			GolangMigrate,
			[]string{"10_c.up.sql", "2_b.up.sql", "01_a.up.sql", "01_a.down.sql"},
			"[01_a 2_b 10_c] [] [] []",
		},
		"a missing up file still is a version": {GolangMigrate, []string{"1_a.up.sql", "2_gone.down.sql"}, "[1_a 2_gone] [] [] []"},
		"named after the way up":               {GolangMigrate, []string{"01_old.down.sql", "1_new.up.sql"}, "[1_new] [] [] []"},
		"names the tool does not see":          {GolangMigrate, []string{"1_a.up.sql", "2-b.up.sql", "V3__c.sql", "README.md", "4_dir.up.sql/"}, "[1_a] [] [2-b.up.sql 4_dir.up.sql V3__c.sql] [golang-migrate ignores 2-b.up.sql. Rename it to 2_b.up.sql.]"},
		"more digits than a number has":        {GolangMigrate, []string{"123456789012345678901_a.up.sql"}, "[] [The folder has no golang-migrate migrations. golang-migrate ignores 123456789012345678901_a.up.sql.] [123456789012345678901_a.up.sql] []"},
		"more than the tool's table takes":     {GolangMigrate, []string{"9223372036854775808_a.up.sql"}, "[9223372036854775808_a] [Version 9223372036854775808 is too large for the tool's table. The maximum is 9223372036854775807.] [] []"},
		"the largest number":                   {GolangMigrate, []string{"9223372036854775807_a.up.sql", "0_b.up.sql"}, "[0_b 9223372036854775807_a] [] [] []"},
		"two files of one version":             {GolangMigrate, []string{"1_a.up.sql", "01_b.up.sql"}, "[01_b] [Version 1 has two up files: 01_b.up.sql and 1_a.up.sql.] [] []"},
		"two extensions":                       {GolangMigrate, []string{"1_a.up.sql", "1_a.up.txt"}, "[1_a] [Version 1 has two up files: 1_a.up.sql and 1_a.up.txt.] [] []"},
		"no name":                              {GolangMigrate, []string{"1_.up.sql"}, "[1_] [] [] []"},
		"a link within, as Kubernetes mounts":  {GolangMigrate, []string{"..data/1_a.up.sql", "1_a.up.sql>..data/1_a.up.sql"}, "[1_a] [] [] []"},
		"a link out of it":                     {GolangMigrate, []string{"1_a.up.sql>/etc/hostname"}, "[1_a] [1_a.up.sql cannot be read: path escapes from parent.] [] []"},
		"a link to nothing":                    {GolangMigrate, []string{"1_a.up.sql>gone"}, "[1_a] [1_a.up.sql cannot be read: no such file or directory.] [] []"},
		"a link to a directory":                {GolangMigrate, []string{"d/", "1_a.up.sql>d"}, "[1_a] [1_a.up.sql cannot be read: it is not a file.] [] []"},
		"an empty folder":                      {GolangMigrate, nil, "[] [] [] []"},
		"a folder that waits for its first":    {GolangMigrate, []string{".gitkeep", "README.md", "archive/"}, "[] [] [] []"},
		"Prisma's files":                       {GolangMigrate, []string{"1_a/migration.sql", "migration_lock.toml"}, "[] [The folder has no golang-migrate migrations. Found migrations of prisma: 1_a. Set tool: prisma.] [] []"},
		"Prisma's, before the first":           {GolangMigrate, []string{"migration_lock.toml"}, "[] [The folder has no golang-migrate migrations. Found migrations of prisma: migration_lock.toml. Set tool: prisma.] [] []"},
		"files in a folder below":              {GolangMigrate, []string{"README.md", "db/migrations/1_a.up.sql"}, "[] [The folder has no golang-migrate migrations. Set dir to db/migrations.] [] []"},
		"Prisma's in a folder below":           {GolangMigrate, []string{"prisma/1_a/migration.sql"}, "[] [The folder has no golang-migrate migrations. Found migrations of prisma: prisma/1_a. Set tool: prisma and dir: prisma.] [] []"},
		"Supabase's":                           {GolangMigrate, []string{"supabase/migrations/20240101000000_a.sql"}, "[] [The folder has no golang-migrate migrations. Found migrations of supabase: supabase/migrations/20240101000000_a.sql. Set tool: supabase and dir: supabase/migrations.] [] []"},
		"Diesel's": {
			GolangMigrate,
			[]string{"2024-01-01-000000_a/up.sql"},
			"[] [The folder has no golang-migrate migrations. " +
				"Found migrations of another tool: 2024-01-01-000000_a/up.sql. " +
				"dbbot supports golang-migrate, Prisma, Supabase, Drizzle, goose and dbmate.] [] []",
		},
		"nobody's, in a folder below": {
			GolangMigrate,
			[]string{"embed.go", "v1/users.sql"},
			"[] [The folder has no golang-migrate migrations. " +
				"Found migrations of another tool: v1/users.sql. " +
				"dbbot supports golang-migrate, Prisma, Supabase, Drizzle, goose and dbmate.] [] []",
		},
		"nobody's, before those below": {
			GolangMigrate,
			[]string{"a/old.sql", "db/1_a.up.sql"},
			"[] [The folder has no golang-migrate migrations. Set dir to db.] [] []",
		},
		"nobody's": {
			GolangMigrate,
			[]string{"a.sql"},
			"[] [The folder has no golang-migrate migrations. golang-migrate ignores a.sql.] [a.sql] []",
		},
		"Flyway's": {
			GolangMigrate,
			[]string{"V1__a.sql"},
			"[] [The folder has no golang-migrate migrations. Found migrations of Flyway: V1__a.sql. " +
				"dbbot supports golang-migrate, Prisma, Supabase, Drizzle, goose and dbmate.] [V1__a.sql] []",
		},
		"goose's": {
			GolangMigrate,
			[]string{"001_a.sql=-- +goose Up\nSELECT 1;"},
			"[] [The folder has no golang-migrate migrations. Found migrations of goose: 001_a.sql. " +
				"Set tool: goose.] [001_a.sql] []",
		},
		"names that are nearly right": {
			GolangMigrate,
			[]string{"1_a.up.sql", "2_b.UP.sql", "3_c_down.sql", "4 d.Up.SQL", "5_e.up", "6_f.sql"},
			"[1_a] [] [2_b.UP.sql 3_c_down.sql 4 d.Up.SQL 5_e.up 6_f.sql] [golang-migrate ignores 2_b.UP.sql. Rename it to 2_b.up.sql. golang-migrate ignores 3_c_down.sql. Rename it to 3_c.down.sql. golang-migrate ignores 4 d.Up.SQL. Rename it to 4_d.up.sql. golang-migrate ignores 5_e.up. Rename it to 5_e.up.sql.]",
		},
		"names that would turn a line": {GolangMigrate, []string{"1_a.up.sql", "01_\u202eb.up.sql"}, "[01_\u202eb] [Version 1 has two up files: 01_\\u202eb.up.sql and 1_a.up.sql.] [] []"},
	})
}

func TestLoadReadsDirectoriesAsPrismaDoes(t *testing.T) {
	checkLoadCases(t, loadCases{
		"every directory counts": {
			Prisma,
			[]string{"20240102_b/migration.sql", "20240101_a/migration.sql", ".hidden/migration.sql", "zz_no_prefix/migration.sql", "migration_lock.toml=provider = \"postgresql\"\n"},
			"[.hidden 20240101_a 20240102_b zz_no_prefix] [] [] []",
		},
		"a directory without its file":          {Prisma, []string{"20240101_a/"}, "[20240101_a] [Directory 20240101_a has no migration.sql.] [] []"},
		"Prisma 8's, from above":                {Prisma, []string{"migrations/app/1_a/ops.json"}, "[migrations] [Directory migrations has no migration.sql. It has migrations of Prisma 8: set dir to this directory.] [] []"},
		"Prisma 8's for another tool":           {GolangMigrate, []string{"app/2_b/ops.json"}, "[] [The folder has no golang-migrate migrations. Found migrations of prisma: app. Set tool: prisma.] [] []"},
		"the folder above":                      {Prisma, []string{"schema.prisma", "migrations/1_a/migration.sql"}, "[migrations] [Directory migrations has no migration.sql. Its subdirectories have one: set dir to this directory.] [] []"},
		"the file is a directory":               {Prisma, []string{"20240101_a/migration.sql/"}, "[20240101_a] [20240101_a/migration.sql cannot be read: it is not a file.] [] []"},
		"for another database":                  {Prisma, []string{"migration_lock.toml=# Please do not edit\nprovider = \"mysql\"\n"}, "[] [migration_lock.toml says that these migrations are for mysql, not for PostgreSQL.] [] []"},
		"the other name of PostgreSQL":          {Prisma, []string{"migration_lock.toml=provider=\"postgres\"\r\n"}, "[] [] [] []"},
		"a lock that says nothing":              {Prisma, []string{"migration_lock.toml=# provider = \"mysql\"\n"}, "[] [] [] []"},
		"files beside the directories":          {Prisma, []string{"1_a.sql", "README.md", "1_a/migration.sql", "2_b>1_a"}, "[1_a] [] [1_a.sql 2_b] []"},
		"a name too long for the table":         {Prisma, []string{strings.Repeat("x", 255) + "/migration.sql"}, "[" + strings.Repeat("x", 255) + "] [] [] []"},
		"an empty folder, too":                  {Prisma, nil, "[] [] [] []"},
		"golang-migrate's files":                {Prisma, []string{"1_a.up.sql"}, "[] [The folder has no prisma migrations. Found migrations of golang-migrate: 1_a.up.sql. Set tool: golang-migrate.] [1_a.up.sql] []"},
		"a file where a down migration may lie": {Prisma, []string{"1_a/migration.sql", "1_a/down.sql/"}, "[1_a] [1_a/down.sql cannot be read: it is not a file.] [] []"},
	})
}

func checkLoadCases(t *testing.T, cases loadCases) {
	t.Helper()
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			set := loadFolder(t, test.tool, test.entries...)
			if got := fmt.Sprint(Names(set.Migrations), set.Faults, set.IgnoredFiles, set.Notes); got != test.want {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}

func TestLoadKeepsExactContentAndChecksumOfMigrationFiles(t *testing.T) {
	set := loadFolder(t, GolangMigrate, "1_a.up.sql=CREATE TABLE a ();\r\n", "1_a.down.sql=", "2_b.up.sql")
	up := set.Migrations[0].Up
	if string(up.SQL) != "CREATE TABLE a ();\r\n" || up.Path != "1_a.up.sql" || up.Sum != "9e249dc3a06499713bbed4cb9f4b11514cfe42433fa905189c3a9196d54c6425" {
		t.Errorf("got %q, %s, want the bytes, path and checksum of the file", up.SQL, up.Sum)
	}
	if down := set.Migrations[0].Down; down == nil || !down.IsBlank() || len(down.Sum) != 64 || set.Migrations[1].Down != nil {
		t.Errorf("got %+v, want a blank down file for the first migration only", set.Migrations)
	}
	set = loadFolder(t, Prisma, "1_a/migration.sql=up", "1_a/down.sql=down", "1_a/notes.sql=x")
	if m := set.Migrations[0]; string(m.Up.SQL) != "up" || string(m.Down.SQL) != "down" || m.Down.Path != "1_a/down.sql" {
		t.Errorf("got %+v, want migration.sql and down.sql", m)
	}
}

func TestLoadOfUnreadableMigrationFolderReturnsErrorWithCause(t *testing.T) {
	_, err := Folder{Tool: GolangMigrate, Dir: filepath.Join(t.TempDir(), "gone")}.Load()
	marked, ok := errors.AsType[*ops.Error](err)
	if !ok || !strings.Contains(marked.Message, "no such file or directory") || !strings.Contains(marked.Hint, "gone") {
		t.Errorf("got %#v, want an ops.Error that names the missing folder", err)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want it to wrap fs.ErrNotExist", err)
	}
	file := filepath.Join(writeFolder(t, "file"), "file")
	if _, err := (Folder{Tool: Prisma, Dir: file}).Load(); err == nil || !strings.Contains(err.Error(), "not a directory") {
		t.Errorf("got %v, want an error that it is not a directory", err)
	}
}

// A file that cannot be read is a fault, but people still see all other files. The test uses a link to itself, since not even
// root can read that.
func TestUnreadableMigrationIsFaultAndOtherFilesStillLoad(t *testing.T) {
	dir := writeFolder(t, "2_b.up.sql")
	if err := os.Symlink("1_a.up.sql", filepath.Join(dir, "1_a.up.sql")); err != nil {
		t.Fatal(err)
	}
	set, err := Folder{Tool: GolangMigrate, Dir: dir}.Load()
	if err != nil || !slices.Equal(set.Faults, []string{"1_a.up.sql cannot be read: too many levels of symbolic links."}) || len(set.Migrations) != 2 {
		t.Errorf("got %+v, %v, want two migrations and a fault about the link", set, err)
	}
}

// Nobody may open a pipe, since reading it may never end.
func TestLoadingMigrationsReportsNamedPipeWithoutOpeningIt(t *testing.T) {
	dir := writeFolder(t)
	if err := syscall.Mkfifo(filepath.Join(dir, "1_a.up.sql"), 0o600); err != nil {
		t.Skip(err)
	}
	set, err := Folder{Tool: GolangMigrate, Dir: dir}.Load()
	if err != nil || !slices.Equal(set.Faults, []string{"1_a.up.sql cannot be read: it is not a file."}) {
		t.Errorf("got %+v, %v, want a fault that it is not a file", set, err)
	}
}

func TestLoadingMigrationsEnforcesSizeAndFileCountLimits(t *testing.T) {
	const megabyte = 1 << 20
	text := "=" + strings.Repeat(" ", megabyte)
	for want, names := range map[string][]string{
		"The migration file 1_a.up.sql has more than 1 megabyte.": {"1_a.up.sql" + text + " "},
		"The migrations folder has more than 2 megabytes.":        {"1_a.up.sql" + text, "2_a.up.sql" + text, "3_a.up.sql"},
		"The migrations folder has more than 3 files.":            {"1_a.up.sql", "2_a.up.sql", "3_a.up.sql", "4_a.up.sql"},
	} {
		_, err := Folder{Tool: GolangMigrate, Dir: writeFolder(t, names...)}.loadWithLimits(readLimits{megabyte, 2 * megabyte, 3})
		if marked, ok := errors.AsType[*ops.Error](err); !ok || marked.Message != want || marked.Hint == "" {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	set, err := Folder{Tool: GolangMigrate, Dir: writeFolder(t, "1_a.up.sql"+text, "2_a.up.sql"+text)}.loadWithLimits(readLimits{megabyte, 2 * megabyte, 2})
	if err != nil || len(set.Migrations[0].Up.SQL) != megabyte {
		t.Errorf("files exactly at the limits: got %v, want them loaded completely", err)
	}
}

// Whatever the names of the files are: dbbot reports a fault if golang-migrate's own reader refuses the folder. Otherwise both
// see the same versions in the same order.
func TestLoadOrdersAndRefusesFilesLikeGolangMigrate(tt *testing.T) {
	rapid.Check(tt, func(t *rapid.T) {
		names := rapid.SliceOfNDistinct(rapid.StringMatching(`(0{0,2}[0-9]{1,3}|1[0-9]{19,20}|9223372036854775[0-9]{3})[_-][a-c]?(\.(up|down))?\.(sql|txt)`), 0, 12, rapid.ID).Draw(t, "names")
		dir := tt.TempDir()
		for _, name := range names {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		set, err := Folder{Tool: GolangMigrate, Dir: dir}.Load()
		if err != nil {
			t.Fatal(err)
		}
		theirs, err := iofs.New(os.DirFS(dir), ".")
		unstorable := slices.ContainsFunc(set.Migrations, func(m Migration) bool { return m.Version > math.MaxInt64 })
		hasOnlyIgnoredFiles := len(set.Migrations) == 0 && len(set.IgnoredFiles) > 0 // an empty folder to golang-migrate, and a fault here
		if (err != nil || unstorable || hasOnlyIgnoredFiles) != (len(set.Faults) > 0) {
			t.Fatalf("%v: golang-migrate returns %v, dbbot has faults %v, want both or neither to refuse",
				names, err, set.Faults)
		}
		if err != nil || hasOnlyIgnoredFiles {
			return
		}
		version, err := theirs.First()
		for _, m := range set.Migrations {
			if err != nil || uint64(version) != m.Version {
				t.Fatalf("%v: next version in golang-migrate = %d, want dbbot's %d (%v)", names, version, m.Version, err)
			}
			version, err = theirs.Next(version)
		}
		if err == nil {
			t.Fatalf("%v: golang-migrate has the further version %d, want none", names, version)
		}
	})
}

// People name a folder that they know, and their migrations may be in a folder below.
func TestFindFolderDetectsMigrationsAndToolInSubfolders(t *testing.T) {
	for want, entries := range map[string][]string{
		"prisma .":                 {"1_a/migration.sql"},
		"prisma migrations":        {"schema.prisma", "migrations/1_a/migration.sql", "migrations/migration_lock.toml"},
		"prisma prisma/migrations": {"package.json", "app/page.tsx", "prisma/migrations/1_a/migration.sql"},
		"golang-migrate db":        {"README.md", "db/1_a.up.sql"},
		"golang-migrate .":         {"1_a.up.sql", "old/1_a/migration.sql"},

		"supabase supabase/migrations": {"package.json", "supabase/config.toml", "supabase/seed.sql", "supabase/migrations/0001_a.up.sql"},
		"supabase migrations":          {"config.toml", "seed.sql", "migrations/20240101000000_a.sql"},

		"prisma packages/db/prisma/migrations":             {"apps/web/2-columns.js", "packages/db/prisma/migrations/1_a/migration.sql", "packages/db/tests/migrations/1_a.up.sql"},
		"supabase apps/web/supabase/migrations":            {"apps/web/supabase/migrations/20240101000000_a.sql", "apps/web/node_modules/a/1_a.up.sql"},
		"golang-migrate services/orders/internal/db/files": {"services/orders/internal/db/files/1_a.up.sql", "services/events/clickhouse/migrations/1_a.up.sql"},
	} {
		dir := writeFolder(t, entries...)
		found, err := FindFolderAndTool(dir)
		below, _ := filepath.Rel(dir, found.Dir)
		if got := string(found.Tool) + " " + filepath.ToSlash(below); err != nil || got != want {
			t.Errorf("%v: got %s, %v, want %s", entries, got, err, want)
		}
	}
	several := writeFolder(t, "services/a/migrations/1_a.up.sql", "services/b/prisma/migrations/1_a/migration.sql")
	if folders, err := FindFolders(several); err != nil || len(folders) != 2 || folders[1].Tool != Prisma {
		t.Errorf("several folders: %+v, %v, want two, the second of Prisma", folders, err)
	}
	if _, err := FindFolderAndTool(several); err == nil || !strings.Contains(ops.ErrorMessageWithHint(err, ""), "services/b/prisma/migrations") {
		t.Errorf("several folders: %v, want an error that lists them", err)
	}
	empty := t.TempDir()
	if found, err := FindFolderAndTool(empty); err != nil || found != (Folder{Tool: GolangMigrate, Dir: empty}) {
		t.Errorf("an empty folder: %+v, %v, want the folder itself for golang-migrate", found, err)
	}
	for file, tool := range map[string]string{"V1__a.sql": "of Flyway", "a.sql": "of another tool"} {
		_, err := FindFolderAndTool(writeFolder(t, file))
		if marked, ok := errors.AsType[*ops.Error](err); !ok || !strings.Contains(marked.Message, tool) {
			t.Errorf("%s: got %v, want a message with %q", file, err, tool)
		}
	}
	for file, command := range map[string]string{"db/schema.prisma": "prisma migrate dev", "packages/db/drizzle.config.ts": "drizzle-kit generate"} {
		_, err := FindFolderAndTool(writeFolder(t, file, "db/seed.sql"))
		if message := ops.ErrorMessageWithHint(err, ""); !strings.Contains(message, file+" but no migrations") || !strings.Contains(message, command) {
			t.Errorf("%s: got %s, want a message about missing migrations with %q", file, message, command)
		}
	}
	if _, err := FindFolderAndTool(filepath.Join(empty, "none")); err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("got %v, want an error about the missing folder", err)
	}
}
