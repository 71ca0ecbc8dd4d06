package outages

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

type monthServer struct {
	name  string
	start func(testing.TB) hosted.Server
}

var monthServers = []monthServer{{"own", hosted.StartDurableOwn}, {"neon", hosted.StartNeon}, {"supabase", hosted.StartDurableSupabase}}

// monthTool stores files and history as a migration tool does.
type monthTool struct {
	name, folder, fileSuffix string
	historySQL               string
	formatHistoryRow         func(monthFile) string
}

var monthTools = []monthTool{
	{
		name: "golang-migrate", folder: "db/migrations", fileSuffix: ".up.sql",
		historySQL: "CREATE TABLE schema_migrations (version bigint NOT NULL PRIMARY KEY, dirty boolean NOT NULL)",
		formatHistoryRow: func(f monthFile) string {
			return "TRUNCATE schema_migrations; INSERT INTO schema_migrations VALUES (" + f.version() + ", false)"
		},
	},
	{
		name: "prisma", folder: "prisma/migrations", fileSuffix: "/migration.sql",
		historySQL:       worldtest.PrismaHistorySQL,
		formatHistoryRow: func(f monthFile) string { return worldtest.FormatPrismaHistoryRow(f.name(), f.sql()) },
	},
	{
		name: "supabase-cli", folder: "supabase/migrations", fileSuffix: ".sql",
		historySQL: `CREATE SCHEMA supabase_migrations;
			CREATE TABLE supabase_migrations.schema_migrations (version text NOT NULL PRIMARY KEY, statements text[], name text)`,
		formatHistoryRow: func(f monthFile) string {
			return fmt.Sprintf(`INSERT INTO supabase_migrations.schema_migrations
				VALUES ('%s', string_to_array(rtrim(%s, ';'), E';\n'), 'change')`, f.version(), ops.QuoteLiteral(f.sql()))
		},
	},
}

// monthSetup is what stays the same during a month.
type monthSetup struct {
	server monthServer
	tool   monthTool
	gate   monthGate
}

// chooseSetup combines each server with each tool in nine seeds, and these with each gate in 27.
func chooseSetup(seed int) monthSetup {
	toolTurn := seed / len(monthServers)
	gateTurn := seed + toolTurn + toolTurn/len(monthTools)
	return monthSetup{
		server: monthServers[seed%len(monthServers)],
		tool:   monthTools[toolTurn%len(monthTools)],
		gate:   monthGates[gateTurn%len(monthGates)],
	}
}

type fileKind string

const (
	initialFile  fileKind = "initial"
	harmlessFile fileKind = "harmless"
	lossyFile    fileKind = "lossy"
	removingFile fileKind = "removing" // a key, a default or a column of a view
	failingFile  fileKind = "failing"  // only on a database with rows

	// spareColumnCount is the number of columns with values that lossy files can drop.
	spareColumnCount = 10
)

type monthFile struct {
	number, revision int
	kind             fileKind
	spare            int // the column that a lossy file drops, or the relation of a removal
}

func (mf monthFile) String() string  { return fmt.Sprintf("%s_%d_%d", mf.kind, mf.number, mf.revision) }
func (mf monthFile) version() string { return strconv.Itoa(20260101000000 + mf.number) }
func (mf monthFile) name() string    { return mf.version() + "_change" }

// sql also records each run in the table runs, which is independent of what dbbot and the tool record.
// A lossy file only drops, so that it can be deferred. It cannot run twice.
func (mf monthFile) sql() string {
	recordSQL := fmt.Sprintf("\nINSERT INTO runs (file) VALUES ('%s');", mf)
	switch mf.kind {
	case harmlessFile:
		return fmt.Sprintf("CREATE TABLE %s (id serial PRIMARY KEY);\nALTER TABLE %[1]s ENABLE ROW LEVEL SECURITY;", mf) + recordSQL
	case lossyFile:
		return "ALTER TABLE customers DROP COLUMN " + formatSpareName(mf.spare) + ";"
	case removingFile:
		return findRemoval(mf.spare).removeSQL + recordSQL
	case failingFile:
		return fmt.Sprintf("CREATE UNIQUE INDEX %s ON customers (name);", mf) + recordSQL
	}

	columns := "id serial PRIMARY KEY, name text NOT NULL"
	for _, column := range listSpareColumns(nil) {
		columns += ", " + column + " float DEFAULT random()"
	}

	sql := "CREATE TABLE customers (" + columns + ");\nCREATE TABLE runs (id serial PRIMARY KEY, file text);"
	for _, spare := range listSpareRelations(nil) {
		sql += "\n" + findRemoval(spare).createSQL
	}
	return sql
}

func formatSpareName(number int) string { return "spare_" + strconv.Itoa(number) }

func listSpareColumns(omitted []int) (names []string) {
	for number := range spareColumnCount {
		if !slices.Contains(omitted, number) {
			names = append(names, formatSpareName(number))
		}
	}
	return names
}

func listDrops(files []monthFile) (spareColumns []int) {
	for _, file := range files {
		if file.kind == lossyFile {
			spareColumns = append(spareColumns, file.spare)
		}
	}
	return spareColumns
}
