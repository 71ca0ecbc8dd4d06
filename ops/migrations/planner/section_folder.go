package planner

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// sectionFormat is the folder of a tool with both directions in one file.
type sectionFormat struct {
	folderDefaults

	tool          Tool
	upMarker      string
	markerPattern *lazyregexp.Regexp // for the detection, so it also matches markers that the tool refuses
	fileName      *lazyregexp.Regexp
	tableVariable *lazyregexp.Regexp // its first group is the history table, in a file of environment variables
	newSyntax     func() sectionSyntax

	hasNumericVersions bool   // otherwise a version is text, and the files sort by name
	cutFix             string // what keeps a statement in one message
	ownCommitFix       string // empty if a section may end the tool's transaction
}

func (s *sectionFormat) RecordedVersion(m Migration) string {
	digits := strings.TrimSuffix(m.Name, strings.TrimLeft(m.Name, "0123456789"))
	if s.hasNumericVersions {
		return strings.TrimLeft(digits, "0")
	}
	return digits
}

func (s *sectionFormat) parseFileVersion(fileName string) (uint64, bool) {
	number, isNumber := leadingNumber(fileName)
	return number, isNumber && s.fileName.MatchString(fileName)
}

// compareOrder also accepts a migration of which only the version is known.
func (s *sectionFormat) compareOrder(a, b Migration) int {
	if s.hasNumericVersions {
		first, _ := leadingNumber(a.Name)
		second, _ := leadingNumber(b.Name)
		return cmp.Compare(first, second)
	}

	getFileName := func(m Migration) string {
		if m.Up == nil {
			return m.Name + "_"
		}
		return m.Up.Path
	}
	return cmp.Compare(getFileName(a), getFileName(b))
}

func (s *sectionFormat) addSQLFile(r *folderReader, name string) error {
	whole, err := r.readFileOrAddFault(name)
	if err != nil {
		return err
	}

	m := Migration{Name: strings.TrimSuffix(name, ".sql"), Up: whole}
	if whole.Sum != "" {
		up, down := s.cutSections(whole.SQL)
		m.Up, m.Down = up.toFile(whole), down.toFile(whole)
	}
	r.set.Migrations = append(r.set.Migrations, m)
	return nil
}

func (s *sectionFormat) sortAndCheckVersions(r *folderReader) {
	slices.SortStableFunc(r.set.Migrations, s.compareOrder)

	paths := map[string]string{}
	for _, m := range r.set.Migrations {
		version := s.RecordedVersion(m)
		if other := paths[version]; other != "" {
			r.addFault(fmt.Sprintf("Version %s has two files: %s and %s. Renumber the one that has not run.",
				version, ops.PrintableName(other), ops.PrintableName(m.Up.Path)))
		}
		paths[version] = m.Up.Path
	}
}

func (s *sectionFormat) extractUpSQL(content string) string {
	up, _ := s.cutSections([]byte(content))
	return string(up.toFile(&File{}).SQL)
}

func (s *sectionFormat) newFilePath(existing []Migration, now time.Time, name string) string {
	return chooseNextVersion(existing, now) + "_" + name + ".sql"
}

func (s *sectionFormat) findMarkedFile(r *folderReader, dir string, entries []fs.DirEntry) string {
	var files []Migration
	for _, e := range entries {
		if e.Type().IsRegular() && extension(e.Name()) == ".sql" && s.fileName.MatchString(e.Name()) {
			files = append(files, Migration{Name: e.Name(), Up: &File{Path: path.Join(dir, e.Name())}})
		}
	}
	if len(files) == 0 {
		return ""
	}

	slices.SortFunc(files, func(a, b Migration) int { return s.compareOrder(b, a) })
	isMarked := func(m Migration) bool { return s.markerPattern.Match(r.readBeginning(m.Up.Path)) }
	newest, oldest := files[0], files[len(files)-1]

	// A team that has changed tools may keep its old markers, and one file may have a marker by mistake.
	suggestsOtherTool := strings.HasSuffix(newest.Name, ".up.sql") || strings.HasSuffix(newest.Name, ".down.sql")
	if (suggestsOtherTool || r.isSupabaseFolder(dir)) && (!isMarked(newest) || !isMarked(oldest)) {
		return ""
	}

	if found, ok := ops.Find(files[:min(len(files), maxSampledFiles)], isMarked); ok {
		return found.Up.Path
	}
	return ""
}

// findProjectTable reads the nearest file `.env`, as the tool does in the project's folder.
func (s *sectionFormat) findProjectTable(dir string) string {
	for range maxSearchDepth {
		around := folderReader{files: os.DirFS(dir), limits: readLimits{MaxFileBytes, MaxFolderBytes, MaxFiles}}
		text, _ := around.readBytes(".env") // empty if there is no such file
		if match := s.tableVariable.FindStringSubmatch(ops.DecodeText(text)); match != nil {
			return match[1]
		}
		if len(text) > 0 || around.fileExists(".git") {
			break
		}
		dir = filepath.Dir(dir)
	}
	return ""
}

func newTableVariable(name string) *lazyregexp.Regexp {
	return lazyregexp.New(`(?m)^[ \t]*(?:export )?` + name + `[ \t]*=[ \t]*["']?([\w.-]+)["']?(?:\s|$)`)
}
