package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// lineSet has the numbers of some lines of a file.
type lineSet map[int]bool

// readNewLines returns the lines of Go files that were added or changed since a commit, by the path of their file.
// It needs only that commit, so it also works in a shallow clone.
func readNewLines(root, commit string) (_ map[string]lineSet, err error) {
	folder, err := os.MkdirTemp("", "lint")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()

	// With a temporary index of all files, Git also compares untracked ones, and finds renames that are not staged.
	index := filepath.Join(folder, "index")
	if _, err := runGit(root, index, "add", "--intent-to-add", "--", "*.go"); err != nil {
		return nil, err
	}

	// These options override the user's settings, and keep a line of code from looking like a header.
	diff, err := runGit(root, index, "diff", "--unified=0", "--inter-hunk-context=0", "--find-renames", "-l0",
		"--no-color", "--no-ext-diff", "--no-textconv", "--no-prefix", "--relative", "--output-indicator-new=>",
		commit, "--", "*.go")
	if err != nil {
		return nil, err
	}
	return parseNewLines(diff)
}

func runGit(root, index string, args ...string) (string, error) {
	var complaint strings.Builder
	git := exec.Command("git", args...)
	git.Dir = root
	git.Env = append(os.Environ(), "GIT_INDEX_FILE="+index)
	git.Stderr = &complaint

	output, err := git.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(complaint.String()))
	}
	return string(output), nil
}

// hunkHeader matches "@@ -7,2 +8,3 @@", and captures the number of the first new line.
var hunkHeader = regexp.MustCompile(`^@@ -\S+ \+(\d+)`)

// parseNewLines reads a diff without context, in which new lines begin with ">".
func parseNewLines(diff string) (map[string]lineSet, error) {
	files := map[string]lineSet{}
	lines := lineSet{}
	number := 0

	for line := range strings.Lines(diff) {
		switch {
		case strings.HasPrefix(line, "+++ "):
			lines = lineSet{}
			files[parseDiffPath(line)] = lines
		case hunkHeader.MatchString(line):
			first, err := strconv.Atoi(hunkHeader.FindStringSubmatch(line)[1])
			if err != nil {
				return nil, err
			}
			number = first
		case strings.HasPrefix(line, ">"):
			lines[number] = true
			number++
		}
	}

	delete(files, "/dev/null") // the new name of a deleted file
	return files, nil
}

// parseDiffPath returns the path of a "+++" line. Git quotes a path with unusual characters.
func parseDiffPath(header string) string {
	path := strings.TrimRight(strings.TrimPrefix(header, "+++ "), "\t\n")
	unquoted, err := strconv.Unquote(path)
	if err != nil {
		return path
	}
	return unquoted
}
