package initcmd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
)

// insertDatabaseSettings inserts lines below the name of a configured database, or below a new name at the end of the list.
// It changes no existing line.
func insertDatabaseSettings(text string, d config.Database, settings string) string {
	lines := strings.SplitAfter(appendSection(text, ""), "\n")
	start, end := findSection(lines, "databases")
	indent, hasItem := "  ", false
	for i := start + 1; i < end; i++ {
		dash := strings.Index(lines[i], "- ")
		if dash >= 0 && strings.TrimSpace(lines[i][:dash]) == "" && !hasItem { // later dashes may belong to a list inside a database
			indent, hasItem = lines[i][:dash], true
		}
		withoutComment, _, _ := strings.Cut(lines[i], " #")
		if d.URL != "" && strings.Trim(withoutComment, " -\n") == "name: "+d.Name {
			return strings.Join(slices.Insert(lines, i+1, indentLines(settings, indent+"  ")), "")
		}
	}
	for end > start && (lines[end-1] == "\n" || lines[end-1][0] == '#') { // comments above the next section belong to that section
		end--
	}
	return strings.Join(slices.Insert(lines, end, indent+"- name: "+d.Name+"\n"+indentLines(settings, indent+"  ")), "")
}

func indentLines(lines, indent string) string {
	return indent + strings.ReplaceAll(strings.TrimSuffix(lines, "\n"), "\n", "\n"+indent) + "\n"
}

// appendSection adds lines without indentation at the end.
func appendSection(text, lines string) string { return strings.TrimRight(text, "\n") + "\n" + lines }

// findSection returns the range of lines that a key without indentation has, including its own. It is empty if the key is missing.
func findSection(lines []string, key string) (start, end int) {
	start = slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, key+":") })
	if start < 0 {
		return 0, 0
	}

	end = start + 1
	for end < len(lines) && lines[end] != "" && strings.ContainsAny(lines[end][:1], " -#\r\n") {
		end++
	}
	return start, end
}

// renameDatabase changes the name of a database, also where applications refer to it.
func renameDatabase(text, oldName, newName string) string {
	lines := strings.SplitAfter(text, "\n")
	for section, key := range map[string]string{"databases": "name", "apps": "database"} {
		pattern := regexp.MustCompile(`((?:^|[\s{,])` + key + `: +["']?)` + regexp.QuoteMeta(oldName) + `(["'\s,}]|$)`)
		start, end := findSection(lines, section)
		for i := start; i < end; i++ {
			lines[i] = pattern.ReplaceAllString(lines[i], "${1}"+newName+"${2}")
		}
	}
	return strings.Join(lines, "")
}

func (s *setupRun) databasePath(d config.Database) string {
	return fmt.Sprint("databases.", slices.IndexFunc(s.cfg.Databases, func(other config.Database) bool { return other.Name == d.Name }))
}

func (s *setupRun) rulePath(d config.Database, risk ops.Risk) string {
	return fmt.Sprintf("policy.%d.%s", s.cfg.FindPolicyEntry(d), string(risk))
}

// writeEdit takes the results of a function that edits the text.
func (s *setupRun) writeEdit(text string, err error) error {
	if err != nil {
		return err
	}
	return s.writeConfig(text, nil)
}

// writeSettings gives all paths the same value.
func (s *setupRun) writeSettings(value string, paths ...string) (err error) {
	text := s.configText
	for _, path := range paths {
		if text, err = setSetting(text, path, value); err != nil {
			return err
		}
	}
	return s.writeConfig(text, nil)
}
