package planner

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/golang-migrate/migrate/v4/source"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// golangMigrateDefinition describes golang-migrate, whose table has one row: the current version, and whether it is dirty.
var golangMigrateDefinition = ToolDefinition{
	tool: GolangMigrate, productName: "golang-migrate",
	DisplayName:        "golang-migrate",
	HistoryTable:       toolhistory.GolangMigrateHistory,
	HasCommonFileNames: true,
	StoresOnlyVersion:  true,
	missingDownReason:  "has no down file. golang-migrate would mark it as undone and run nothing",
	missingDownHint:    "Write one, or restore a backup.",
	folderFormat:       golangMigrate{},
	HistoryFormat:      golangMigrate{},

	Advice: Advice{
		ForeignTable: "Rails, Ecto and dbmate use the same table name. Set another one under migrations, " +
			"such as table: public.golang_migrations. For golang-migrate's command line, use x-migrations-table.",
		NewOlderFile: "golang-migrate never runs it where the newer one ran: give it a higher number.",
		NewFile:      "Put the SQL that undoes it into a file of the same name with .down.sql.",
	},
}

// golangMigrate omits Start: nobody could see a dirty row before the end of the file's transaction.
type golangMigrate struct {
	noHistory
	folderDefaults
}

// readFolder reads the files that golang-migrate sees: <number>_<name>.up.<ext> and <number>_<name>.down.<ext>. The tool
// silently ignores all other files. It refuses two files with the same version and direction. 1_a and 01_b have the same
// version.
func (golangMigrate) readFolder(r *folderReader, entries []fs.DirEntry) error {
	byVersion := map[uint64]*Migration{}
	for _, e := range entries {
		m, err := source.Parse(e.Name())
		if e.IsDir() || err != nil {
			r.noteMisnamedGolangMigrateFile(e)
			continue
		}
		file, err := r.readFileOrAddFault(e.Name())
		if err != nil {
			return err
		}
		if uint64(m.Version) > math.MaxInt64 {
			r.addFault(fmt.Sprintf("Version %d is too large for the tool's table. The maximum is %d.", m.Version, math.MaxInt64))
		}
		r.addGolangMigrateFile(byVersion, m, file)
	}
	for _, m := range byVersion {
		r.set.Migrations = append(r.set.Migrations, *m)
	}
	slices.SortFunc(r.set.Migrations, func(a, b Migration) int { return cmp.Compare(a.Version, b.Version) })
	return nil
}

// addGolangMigrateFile adds a file to the migration of its version. The up file gives the migration its name.
func (f *folderReader) addGolangMigrateFile(byVersion map[uint64]*Migration, m *source.Migration, file *File) {
	name := file.golangMigrationName()
	migration := byVersion[uint64(m.Version)]
	if migration == nil {
		migration = &Migration{Name: name, Version: uint64(m.Version)}
		byVersion[migration.Version] = migration
	}
	target := &migration.Down
	if m.Direction == source.Up {
		target = &migration.Up
		migration.Name = name
	}
	if *target != nil {
		f.addFault(fmt.Sprintf("Version %d has two %s files: %s and %s.", m.Version, m.Direction,
			ops.PrintableName((*target).Path), ops.PrintableName(file.Path)))
		migration.Name = cmp.Or((*target).golangMigrationName(), migration.Name)
		return
	}
	*target = file
}

// golangMigrationName returns the file name without direction and extension.
func (f *File) golangMigrationName() string {
	if m, err := source.Parse(f.Path); err == nil {
		return f.Path[:strings.Index(f.Path, "_")] + "_" + m.Identifier
	}
	return f.Path
}

// noteMisnamedGolangMigrateFile reports a file that somebody may have meant as a migration, with its correct name if that is clear.
func (f *folderReader) noteMisnamedGolangMigrateFile(e fs.DirEntry) {
	corrected := correctGolangMigrateFileName(e.Name())
	if corrected != "" || strings.EqualFold(extension(e.Name()), ".sql") {
		f.set.IgnoredFiles = append(f.set.IgnoredFiles, e.Name())
	}
	if corrected != "" && !e.IsDir() {
		f.addNote("golang-migrate ignores " + ops.PrintableName(e.Name()) + ". Rename it to " + ops.PrintableName(corrected) + ".")
	}
}

func extension(name string) string { return name[max(0, strings.LastIndexByte(name, '.')):] }

// compareFolderWithHistory compares the files with the version in the tool's table. All newer versions are pending. The tool keeps
// no history, so it never applies an older version that somebody added later. Version -1 means "before the first migration".
// The tool stores -1 only together with dirty.
func (golangMigrate) compareFolderWithHistory(v *Status) {
	v.Pending = v.set.Migrations
	if len(v.history.Rows) == 0 {
		return
	}
	if n := len(v.history.Rows); n > 1 {
		v.Faults = append(v.Faults, fmt.Sprintf("The tool's table has %d rows instead of one, and the tool reads any of them.", n))
	}
	row := v.history.Rows[0]
	v.CurrentVersion = row.Version
	if row.Dirty {
		v.Failed = []string{row.Version}
	}
	currentVersion, err := strconv.ParseUint(row.Version, 10, 64)
	if err != nil {
		return
	}
	compareVersion := func(m Migration, version uint64) int { return cmp.Compare(m.Version, version) }
	current, found := slices.BinarySearchFunc(v.set.Migrations, currentVersion, compareVersion)
	firstPending := current
	if found {
		firstPending++
	} else {
		v.MissingFromFolder = []string{row.Version}
	}
	v.Pending = v.set.Migrations[firstPending:]
	appliedCount := firstPending
	if row.Dirty {
		appliedCount = current
	}
	v.compareRecordedSteps(v.set.Migrations[:appliedCount], currentVersion)
}

// compareRecordedSteps compares the older files, up to the current version, with the steps that dbbot recorded.
func (s *Status) compareRecordedSteps(older []Migration, currentVersion uint64) {
	lastSteps := map[uint64]RecordedStep{} // the newest step of each version
	var firstVersion *uint64               // the lowest version that dbbot recorded; nil if there is none
	for _, step := range s.history.RecordedSteps {
		if version, ok := step.versionNumber(); ok {
			lastSteps[version] = step
			if firstVersion == nil || version < *firstVersion {
				firstVersion = &version
			}
		}
	}
	inFolder := map[uint64]bool{}
	for _, m := range older {
		step, isRecorded := lastSteps[m.Version]
		isApplied := isRecorded && !step.Down
		inFolder[m.Version] = true
		switch {
		case isApplied && step.Name != m.Name && s.hasUpFileWithSum(step.Sum):
			s.OutOfOrder = append(s.OutOfOrder, m.Name) // the migration that had this version has another version now
			continue
		case isApplied:
			if isEdited(step.Sum, m.Up) {
				s.Edited = append(s.Edited, m.Name)
			}
		case s.wasSkipped(m.Version):
			s.OutOfOrder = append(s.OutOfOrder, m.Name)
			continue
		case isRecorded || firstVersion != nil && m.Version > *firstVersion:
			s.Unconfirmed = append(s.Unconfirmed, m.Name)
		}
		s.Applied = append(s.Applied, m)
	}
	for version, step := range lastSteps {
		if version < currentVersion && !inFolder[version] && !step.Down {
			s.MissingFromFolder = append(s.MissingFromFolder, step.Name)
		}
	}
	slices.Sort(s.MissingFromFolder)
}

func (s *Status) hasUpFileWithSum(sum string) bool {
	return slices.ContainsFunc(s.set.Migrations, func(m Migration) bool { return m.Up != nil && m.Up.Sum == sum })
}

// isEdited reports whether a file has changed since it had the checksum. Other line endings and a byte order mark are no change.
func isEdited(sum string, file *File) bool {
	if sum == "" || file == nil || file.Sum == "" || file.Sum == sum {
		return false
	}
	text := bytes.TrimPrefix(file.SQL, byteOrderMark)
	return !MatchesSumIgnoringLineEndings(sum, text) && !MatchesSumIgnoringLineEndings(sum, slices.Concat(byteOrderMark, text))
}

var byteOrderMark = []byte("\xef\xbb\xbf")

// wasSkipped reports whether dbbot went from an older version to a newer one without this version, and has not run this version
// since. The file did not exist then, and golang-migrate never goes back to apply it.
func (s *Status) wasSkipped(version uint64) bool {
	skipped := false
	for _, step := range s.history.RecordedSteps {
		to, ok := step.versionNumber()
		if !ok {
			continue
		}
		from, hasFrom := leadingNumber(step.From)
		isFromKnown := hasFrom || step.From == ""
		switch {
		case step.Down && to <= version: // the database is before this version again, so earlier steps do not matter
			skipped = false
		case step.Down:
		case to == version:
			skipped = false
		case isFromKnown && from < version && version < to:
			skipped = true
		}
	}
	return skipped
}

// golangNilVersion is the version that golang-migrate stores if the down migration of the first version failed.
const golangNilVersion = "-1"

func (s Status) dirtyVersionError() *ops.Error {
	version := s.Failed[0]
	if version == golangNilVersion {
		return &ops.Error{
			Message: "The down migration of the first version failed. golang-migrate runs nothing more.",
			Hint:    "Check the tables, then force the version that they match: none, or the first version.",
		}
	}
	return &ops.Error{
		Message: "Version " + ops.PrintableName(version) + " is dirty: a migration failed there. golang-migrate runs nothing more.",
		Hint:    "Check the tables with migrate status, then force the version that they match.",
	}
}

func (golangMigrate) newFilePath(existing []Migration, now time.Time, name string) string {
	return chooseNextVersion(existing, now) + "_" + name + ".up.sql"
}

func (golangMigrate) RecordedVersion(m Migration) string { return strconv.FormatUint(m.Version, 10) }

func (golangMigrate) appliedChecksumsForRenames(v *Status) map[string]string {
	sums := map[string]string{}
	currentVersion, _ := leadingNumber(v.CurrentVersion)
	for _, step := range v.history.RecordedSteps {
		version, ok := step.versionNumber()
		switch {
		case !ok || version > currentVersion:
		case step.Down:
			delete(sums, step.Name)
		default:
			sums[step.Name] = step.Sum
		}
	}
	return sums
}

// appliedNewestFirst returns all files up to the current version, even a file that never ran, since the tool would run its down
// file. The history does not list older versions, so dbbot adds those without a file from its own records.
func (golangMigrate) appliedNewestFirst(v Status) []Migration {
	currentVersion, ok := leadingNumber(v.CurrentVersion)
	isNewer := func(m Migration) bool { return !ok || m.Version > currentVersion }
	applied := slices.DeleteFunc(slices.Clone(v.set.Migrations), isNewer)

	seenNames := ops.Map(v.listRemovedSeenFiles(), func(seen SeenFile) string { return seen.Name })
	for _, name := range slices.Concat(v.MissingFromFolder, slices.DeleteFunc(seenNames, v.IsAccepted)) {
		version, _ := leadingNumber(name)
		if !slices.ContainsFunc(applied, func(m Migration) bool { return m.Version == version }) {
			applied = append(applied, Migration{Name: name, Version: version})
		}
	}
	slices.SortFunc(applied, func(a, b Migration) int { return cmp.Compare(b.Version, a.Version) })
	return applied
}

func (golangMigrate) ownsName(r *folderReader, dir string, e fs.DirEntry) bool {
	_, err := source.Parse(e.Name())
	return err == nil && !e.IsDir() && !(supabase{}).ownsName(r, dir, e)
}

func (golangMigrate) parseFileVersion(fileName string) (uint64, bool) {
	m, err := source.Parse(fileName)
	if err != nil || m.Direction != source.Up {
		return 0, false
	}
	return uint64(m.Version), true
}

func (golangMigrate) findAppliedName(v Status, version string) string {
	for _, step := range slices.Backward(v.history.RecordedSteps) {
		number, hasNumber := step.versionNumber()
		if hasNumber && strconv.FormatUint(number, 10) == version && !step.Down {
			return step.Name
		}
	}
	return ""
}
