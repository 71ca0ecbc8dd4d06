package main

import (
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
)

var goFilePattern = regexp.MustCompile(`[\w/]*[a-z0-9]\.go\b`)

// The documentation of each package says what it is for and, if it has several files, which one to read first. Comments name only files that exist.
func TestPackageDocsStatePurposeAndCommentsNameOnlyExistingFiles(t *testing.T) {
	t.Parallel()
	fileCounts, docs := map[string]int{}, map[string]string{}
	for file := range importsOfAll(t) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), filepath.Join(programtest.Root, file), nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		dir := path.Dir(filepath.ToSlash(file))
		fileCounts[dir]++
		docs[dir] += strings.Join(strings.Fields(parsed.Doc.Text()), " ")
		for _, comment := range parsed.Comments {
			for _, name := range goFilePattern.FindAllString(comment.Text(), -1) {
				_, besideErr := os.Stat(filepath.Join(programtest.Root, dir, name))
				_, fromRootErr := os.Stat(filepath.Join(programtest.Root, name))
				if besideErr != nil && fromRootErr != nil {
					t.Errorf("%s names %s, which does not exist", file, name)
				}
			}
		}
	}
	for dir, doc := range docs {
		if !strings.HasPrefix(doc, "Package "+path.Base(dir)+" ") && !strings.HasPrefix(doc, "Command "+path.Base(dir)+" ") {
			t.Errorf("%s does not say what it is for: %.40q", dir, doc)
		}
		if fileCounts[dir] > 1 && !goFilePattern.MatchString(doc) {
			t.Errorf("%s does not name the file to read first", dir)
		}
	}
}
