package planner

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// RenamedMigration is a pending migration that the database already ran under names that the folder no longer has. Somebody
// renamed it, gave it another version, or joined several files into one.
type RenamedMigration struct {
	Name     string
	OldNames []string
	Edited   bool // the SQL differs: only the title is the same
}

// findRenamedMigrations finds renamed migrations by their SQL or, failing that, by their titles. It ignores files without statements,
// since many of them may be equal.
func (s *Status) findRenamedMigrations() {
	missingNames := s.missingFilesBySum()
	if len(missingNames) == 0 {
		return
	}
	for _, m := range s.Pending {
		if m.Up == nil || m.Up.IsBlank() {
			continue
		}
		if oldNames := s.findJoinedFiles(m.Up.SQL, missingNames); oldNames != nil {
			s.Renamed = append(s.Renamed, RenamedMigration{Name: m.Name, OldNames: oldNames})
			continue
		}
		title := migrationTitle(m.Name)
		for _, name := range missingNames {
			if title != "" && title == migrationTitle(name) {
				s.Renamed = append(s.Renamed, RenamedMigration{m.Name, []string{name}, true})
				break
			}
		}
	}
}

// migrationTitle returns a name without the number or time at its start.
func migrationTitle(name string) string { return strings.TrimLeft(name, "0123456789_-") }

// missingFilesBySum returns the names of migrations that the database ran and the folder does not have. The keys are the
// checksums of their SQL.
func (s *Status) missingFilesBySum() (namesBySum map[string]string) {
	missingNames := map[string]string{}
	for name, sum := range s.Tool.Definition().appliedChecksumsForRenames(s) {
		m, found := s.findMigration(name)
		if sum != "" && (!found || m.Name != name) {
			missingNames[sum] = name
		}
	}
	for _, seen := range s.listRemovedSeenFiles() {
		missingNames[seen.Sum] = seen.Name
	}
	return missingNames
}

// Limits of the search for the files from which somebody joined a migration.
const (
	maxJoinedBytes   = 1 << 20 // size of the joined file
	maxAddedComments = 8       // comment lines that somebody added before one of the files
)

// findJoinedFiles returns the names of the files that sql consists of, one after the other. Line endings do not matter. The
// result is nil if sql has other SQL, too.
func (s *Status) findJoinedFiles(sql []byte, namesBySum map[string]string) []string {
	for _, variant := range listLineEndingVariants(sql) {
		sum := sha256.Sum256(variant)
		if name := cmp.Or(namesBySum[hex.EncodeToString(sum[:])], namesBySum[unpaddedHex(sum[:])]); name != "" {
			return []string{name}
		}
	}
	unix := bytes.ReplaceAll(bytes.TrimPrefix(sql, byteOrderMark), []byte("\r\n"), []byte("\n"))
	for _, text := range [][]byte{sql, unix, bytes.ReplaceAll(unix, []byte("\n"), []byte("\r\n"))} {
		var names []string
		for len(text) <= maxJoinedBytes && ops.FirstSQLTokenOffset(text) < len(text) {
			name, rest := s.cutMatchingFile(text, namesBySum)
			if name == "" {
				names = nil
				break
			}
			names, text = append(names, name), rest
		}
		if names != nil {
			return names
		}
	}
	return nil
}

// cutMatchingFile returns the name of the file with which sql begins, and the SQL behind that file. It skips comment lines before
// the file.
func (s *Status) cutMatchingFile(sql []byte, sums map[string]string) (name string, rest []byte) {
	ignoredCharacters := s.Tool.Definition().ignoredCharacters
	for range maxAddedComments {
		sum, end := sha256.New(), 0
		for line := range bytes.Lines(sql) {
			end += len(line)
			text := bytes.TrimSuffix(line, []byte("\n")) // the file may have ended without a newline here
			for _, part := range [][]byte{text, line[len(text):]} {
				sum.Write(removeCharacters(part, ignoredCharacters))
				if name := sums[hex.EncodeToString(sum.Sum(nil))]; name != "" {
					return name, sql[end:]
				}
			}
		}
		nextLine := bytes.IndexByte(sql, '\n') + 1
		if nextLine == 0 || nextLine > ops.FirstSQLTokenOffset(sql) {
			break
		}
		sql = sql[nextLine:]
	}
	return "", nil
}

// AlreadyRanError returns the error for a migration that would run a second time. Its hint names the command that marks the
// migration as applied.
func (s Status) AlreadyRanError(renamed RenamedMigration) *ops.Error {
	hint := "migrate resolve " + ops.PrintableName(renamed.Name) + " applied marks it as applied"
	if s.Tool.Definition().StoresOnlyVersion {
		hint = s.markAppliedHint(renamed.Name)
	}
	oldNames := ops.JoinNames(renamed.OldNames, len(renamed.OldNames))
	if renamed.Edited {
		return &ops.Error{
			Message: ops.PrintableName(renamed.Name) + " was probably applied here as " + oldNames + ", which is no longer in the folder.",
			Hint:    hint + ". If it is a different migration, rename it.",
		}
	}
	if version := s.findSeenVersion(renamed.OldNames[0]); version != "" && s.Tool.Definition().OmitsFailures {
		return &ops.Error{
			Message: ops.PrintableName(renamed.Name) + " has the same SQL as " + oldNames +
				", which the migration history counts as applied.",
			Hint: hint + ". If that SQL has never run, use migrate resolve " + version + " rolled-back.",
		}
	}
	return &ops.Error{
		Message: ops.PrintableName(renamed.Name) + " was already applied here as " + oldNames + ", with the same SQL.",
		Hint:    hint + ". To run it twice, rename it and add the line SELECT 1; at its end.",
	}
}

// markAppliedHint says how golang-migrate's history can get the migration. golang-migrate stores only one version, so the migrations
// before this one must run first.
func (s Status) markAppliedHint(name string) string {
	m, _ := s.findMigration(name)
	hint := "migrate force " + s.RecordedVersion(m) + " marks it as applied"
	i := slices.IndexFunc(s.Pending, func(p Migration) bool { return p.Name == name })
	if i == 0 {
		return hint
	}
	hint = "migrate up to " + s.RecordedVersion(s.Pending[i-1]) + " runs the migrations before it. Then " + hint
	if s.isAtUnknownVersion() {
		last := NoVersion
		if n := len(s.Applied); n > 0 {
			last = s.RecordedVersion(s.Applied[n-1])
		}
		hint = "migrate force " + last + " sets a version of the folder. Then " + hint
	}
	return hint
}
