package planner

import (
	"cmp"
	"encoding/json"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// prisma8Definition describes Prisma 8. Each of its migrations leads from one contract to another. A contract is a state of
// the schema, and is named by its hash. The database has a marker with its contract, and a ledger of what ran.
// Since 8.0.1, Prisma calls the marker a signature.
var prisma8Definition = ToolDefinition{
	tool: Prisma8, productName: "Prisma 8",
	DisplayName: "Prisma 8", HistoryTable: prismaDefinition.HistoryTable,
	UsesNames: true, ReportsOtherTables: true, IgnoresSearchPath: true,
	missingDownReason: "cannot be undone: Prisma 8 has no down migrations",
	missingDownHint:   "Change the contract back, and write a migration with prisma migration plan. Or restore a backup.",
	historyEditHint:   "If the database matches the contract, run prisma db sign yourself.",
	folderFormat:      prisma8{}, HistoryFormat: prisma8{},

	StoresTimes: true, UsesDirectories: true,
	RecognizesRenames:   true,
	LacksDownMigrations: true,
	Advice: Advice{
		GeneratedFile: "Change the contract, and run prisma contract emit and prisma migration plan. " +
			"Then merge the new migration.",
	},
}

type prisma8 struct {
	noHistory
	folderDefaults
}

const (
	// prisma8AppSpace is the directory and the marker of the application. Each extension has a space of its own.
	prisma8AppSpace = "app"
	// emptyContract is the state of a database before its first migration.
	emptyContract = "empty"
)

// prisma8Folder is what a folder of Prisma 8 has besides the application's migrations.
type prisma8Folder struct {
	target         string            // the contract that the code needs; empty if it is unknown
	extensionHeads map[string]string // the contract that each extension needs, by its space
}

// prisma8Migration is the content of migration.json, and what Prisma records with it.
type prisma8Migration struct {
	From, To           string
	ProvidedInvariants []string
	CreatedAt          string
	MigrationHash      string
	FormatVersion      any // nil in the release candidate

	contractJSON []byte // the snapshot of To; may be empty
	profileHash  string // of the emitted contract; empty if the snapshot's counts

	// Only WithPrisma8Undo sets these.
	signatureBefore *Prisma8Signature
	reverse         Operation
}

// hasPrisma8Migrations reports whether dir, which is relative to the folder, has migrations of Prisma 8.
func (f *folderReader) hasPrisma8Migrations(dir string) bool {
	appDir := path.Join(dir, prisma8AppSpace)
	entries, _ := fs.ReadDir(f.files, appDir) // none if there is no such directory
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return f.isPrisma8Migration(path.Join(appDir, e.Name())) })
}

func (f *folderReader) isPrisma8Migration(dir string) bool {
	return f.fileExists(dir+"/migration.json") || f.fileExists(dir+"/ops.json")
}

// isPrisma8Directory reports whether a directory at the top of the folder has refs or snapshots, which prisma db sign writes.
func (f *folderReader) isPrisma8Directory(name string) bool {
	_, err := fs.Stat(f.files, name+"/refs")
	return (name == "snapshots" || err == nil) && !f.fileExists(name+"/migration.sql")
}

func (prisma8) readFolder(r *folderReader, entries []fs.DirEntry) error {
	r.set.prisma8.extensionHeads = map[string]string{}
	for _, e := range entries {
		if e.IsDir() && e.Name() != prisma8AppSpace && e.Name() != "snapshots" {
			r.readPrisma8Extension(e.Name())
		}
	}

	dirs, err := fs.ReadDir(r.files, prisma8AppSpace)
	if err != nil {
		return err
	}
	for _, e := range dirs {
		if !r.isPrisma8Migration(prisma8AppSpace + "/" + e.Name()) {
			continue
		}
		if err := r.readPrisma8Migration(e.Name()); err != nil {
			return err
		}
	}

	slices.SortFunc(r.set.Migrations, comparePrisma8Migrations)
	r.choosePrisma8Target()
	return nil
}

// comparePrisma8Migrations is the order in which Prisma prefers migrations. Their names do not give the order.
func comparePrisma8Migrations(a, b Migration) int {
	x, y := a.prisma8, b.prisma8
	return cmp.Or(cmp.Compare(x.CreatedAt, y.CreatedAt), cmp.Compare(x.To, y.To), cmp.Compare(x.MigrationHash, y.MigrationHash))
}

func (f *folderReader) readPrisma8Extension(dir string) {
	if f.fileExists(dir + "/migration.sql") {
		f.addFault("The folder has migrations of Prisma 8, and " + ops.PrintableName(dir) + " of an older Prisma. " +
			"Move those that are no longer in use to another folder.")
		return
	}

	var head struct{ Hash string }
	text, err := f.readBytes(dir + "/refs/head.json")
	if err == nil && json.Unmarshal(text, &head) == nil {
		f.set.prisma8.extensionHeads[dir] = head.Hash
		return
	}

	entries, _ := fs.ReadDir(f.files, dir) // an unreadable directory has no migrations
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return f.isPrisma8Migration(dir + "/" + e.Name()) }) {
		f.addFault("The extension " + ops.PrintableName(dir) + " has migrations, but no valid refs/head.json.")
	}
}

var contractHashPattern = lazyregexp.New(`^[0-9a-f]{64}$`)

// readPrisma8Migration adds a migration to the set, or a fault if its files are not valid.
func (f *folderReader) readPrisma8Migration(name string) error {
	dir := prisma8AppSpace + "/" + name
	metadata, err := f.readFileOrAddFault(dir + "/migration.json")
	if err != nil {
		return err
	}
	file, err := f.readFileOrAddFault(dir + "/ops.json")
	if err != nil || metadata.Sum == "" || file.Sum == "" {
		return err
	}

	edge := &prisma8Migration{From: emptyContract}
	hash, isValid := computePrisma8Hash(metadata.SQL, file.SQL)
	isValid = isValid && json.Unmarshal(metadata.SQL, edge) == nil && contractHashPattern.MatchString(edge.To)
	if !isValid || file.convertPrisma8Operations() != nil {
		f.addFault(ops.PrintableName(dir) + " is not a valid migration of Prisma 8. Check migration.json and ops.json for a merge conflict.")
		return nil
	}
	if hash != edge.MigrationHash {
		f.addFault("The files of " + ops.PrintableName(dir) + " do not match their hash. " +
			"Restore them, or write them again with node migration.ts.")
	}

	file.Sum = hash
	f.set.Migrations = append(f.set.Migrations, Migration{Name: name, Up: file, prisma8: edge})
	if len(file.Operations) == 0 && f.mayBeUnfinished(dir) {
		file.refusalReason = "It is unfinished: ops.json is empty. Replace each placeholder in migration.ts, then run node migration.ts."
	}
	return f.readPrisma8Snapshot(edge, file)
}

var (
	typeScriptComment = lazyregexp.New(`(?m)^\s*//.*$|/\*(?s:.*?)\*/`)
	placeholderCall   = lazyregexp.New(`\bplaceholder(?:\s*\(|\s+as\s)`)
)

// mayBeUnfinished is for a migration without operations. Prisma writes one, with a valid hash, if somebody must still
// write a data migration. Only migration.ts tells the difference.
func (f *folderReader) mayBeUnfinished(dir string) bool {
	source, err := f.readBytes(dir + "/migration.ts")
	return err != nil || placeholderCall.MatchString(typeScriptComment.ReplaceAllString(string(source), ""))
}

func (f *folderReader) readPrisma8Snapshot(edge *prisma8Migration, file *File) error {
	snapshot := "snapshots/" + edge.To + "/contract.json"
	if !f.fileExists(snapshot) {
		if edge.FormatVersion == nil {
			file.refusalReason = cmp.Or(file.refusalReason, "The snapshot of its contract is missing. Commit the directory snapshots.")
		}
		return nil
	}

	contract, err := f.readFileOrAddFault(snapshot)
	if err == nil {
		edge.contractJSON = contract.SQL
	}
	return err
}

func (prisma8) newFilePath(_ []Migration, now time.Time, name string) string {
	return prisma8AppSpace + "/" + now.UTC().Format("20060102T1504") + "_" + name + "/migration.ts"
}

func (prisma8) RecordedVersion(m Migration) string { return m.Name }

// appliedChecksumsForRenames returns nothing, because a new name does not make a migration pending.
func (prisma8) appliedChecksumsForRenames(*Status) map[string]string { return nil }
