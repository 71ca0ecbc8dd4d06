package git

import (
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// mergeMessages match the default messages of the merge commits of GitHub, GitLab and Bitbucket. Their first lines
// name only branches.
var mergeMessages = []*lazyregexp.Regexp{
	lazyregexp.New(`^Merge pull request (?P<number>#\d+) from \S+\n(?P<title>.+)`),
	lazyregexp.New(`^Merge branch '\S+' into '\S+'\n(?P<title>.+)\n(?s:.*)See merge request \S*(?P<number>!\d+)`),
	lazyregexp.New(`^Merged in \S+ \(pull request (?P<number>#\d+)\)\n(?P<title>.+)`),
}

// chooseSubject returns the title of the pull request that a commit merges, in the form of a squash merge:
// "Add gift notes (#12)". Every other commit keeps its subject.
func chooseSubject(subject, body string) string {
	message := subject + "\n" + strings.ReplaceAll(body, "\r\n", "\n")
	for _, pattern := range mergeMessages {
		if match := pattern.FindStringSubmatchIndex(message); match != nil {
			return string(pattern.ExpandString(nil, "$title ($number)", message, match))
		}
	}
	return subject
}
