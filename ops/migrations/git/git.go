// Package git reads migration folders from a team's repository, at the head of a branch or at any commit. It runs git, but
// checks nothing out, and its cache may be deleted at any time. Read cache.go first: it returns the newest known folder.
// read.go queries the repository, run.go runs git, and github.go calls GitHub's API.
package git

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sync/singleflight"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

type Config struct {
	URL    string     // https://, ssh://, git@host:path, file:// or a folder
	Branch string     // empty for the repository's default branch
	User   string     // the user of the token; empty for the host's usual name
	Token  ops.Secret // for https; empty if the repository is public
	Key    ops.Secret // a private key for ssh; empty to use the keys of the user who runs dbbot

	// GitHubAPI is the address of GitHub's API if the URL does not tell it, as with an alias for ssh. It may be empty.
	GitHubAPI string
	// TokenVariable is for advice. The default is DefaultTokenVariable.
	TokenVariable string
	Advisor       hostvar.Advisor
}

// Repository is one branch of a repository, and reads all folders in it. It is safe for concurrent use.
type Repository struct {
	Config
	cacheDir string // a folder that only dbbot uses; empty if there is none
	reads    singleflight.Group

	mu             sync.Mutex
	otherRevisions map[string]folderSnapshot // folders at other revisions than the branch, since people tend to ask for them again
	pendingCounts  map[string]int            // of the written statuses, by commit and name
	restoredFiles  map[folderRange][]string
	visibility     visibility
}

// New creates the cache folder, but does not access the repository.
func New(c Config) *Repository {
	if filepath.IsAbs(c.URL) {
		c.URL = "file://" + filepath.ToSlash(c.URL)
	}
	return &Repository{Config: c, cacheDir: createCacheFolder()}
}

// createCacheFolder returns the folder that systemd sets or a folder in the user's cache. It returns "" if it cannot create the
// folder.
func createCacheFolder() string {
	parent := os.Getenv("CACHE_DIRECTORY")
	if parent == "" {
		if userCache, err := os.UserCacheDir(); err == nil {
			parent = filepath.Join(userCache, "dbbot")
		}
	}
	dir := filepath.Join(parent, "git")
	if !filepath.IsAbs(dir) || os.MkdirAll(dir, 0o700) != nil {
		return ""
	}
	return dir
}

// cacheFile returns the path of the cache file for a folder at the head of the branch.
func (r *Repository) cacheFile(dir string) string {
	sum := sha256.Sum256([]byte(r.URL + "\x00" + r.Branch + "\x00" + dir))
	return filepath.Join(r.cacheDir, hex.EncodeToString(sum[:16])+".zip")
}

// scpAddress matches git's addresses without a scheme, for example git@github.com:acme/shop.git.
var scpAddress = lazyregexp.New(`^(?:\w[\w.-]*@)?(\w[\w.-]*):([^/:\s]\S*)$`)

// hostAndPath returns the host and the path of the repository. The host is empty if the repository is a folder.
func (c Config) hostAndPath() (host, path string) {
	if match := scpAddress.FindStringSubmatch(c.URL); match != nil {
		host, path = match[1], match[2]
	} else if u, err := url.Parse(c.URL); err == nil {
		host, path = u.Host, u.Path
		if u.Scheme == "ssh" {
			host = u.Hostname() // the web pages have another port
		}
	}
	return host, strings.TrimSuffix(strings.Trim(path, "/"), ".git")
}

// String returns the name that people use for the repository: acme/shop or the folder.
func (r *Repository) String() string {
	host, path := r.hostAndPath()
	if host == "" {
		path = "/" + path
	}
	return ops.PrintableName(path)
}

// Address returns the URL. It contains no secret.
func (r *Repository) Address() string { return r.URL }

// commitURL returns the web page of a commit. It returns "" for a folder.
func (r *Repository) commitURL(commit string) string {
	host, path := r.hostAndPath()
	folder := "/commit/"
	switch {
	case host == "":
		return ""
	case host == "bitbucket.org":
		folder = "/commits/"
	case strings.Contains(host, "gitlab"):
		folder = "/-/commit/"
	}
	return "https://" + host + "/" + path + folder + commit
}

// tokenUserName returns the user name that belongs to the token. GitHub expects x-access-token, and GitLab accepts any name.
func (r *Repository) tokenUserName() string {
	host, _ := r.hostAndPath()
	hostUser := map[string]string{"bitbucket.org": "x-token-auth"}[host]
	return cmp.Or(r.User, hostUser, "x-access-token")
}

// CheckRepositoryURL returns what is wrong with a repository's address, as the end of a sentence, and how to fix it. Both are empty
// for a valid address.
func CheckRepositoryURL(address string) (problem, fix string) {
	if scpAddress.MatchString(address) || filepath.IsAbs(address) {
		return "", ""
	}
	u, err := url.Parse(address)
	if err != nil || !isRepositoryURL(u) {
		return "is not the address of a repository", "Write https://github.com/acme/shop.git, git@github.com:acme/shop.git or a folder."
	}

	if _, hasPassword := u.User.Password(); hasPassword || u.User != nil && u.Scheme == "https" {
		return "contains a secret", "Remove the secret from it. Set GIT_TOKEN or GIT_TOKEN_FILE where dbbot runs."
	}

	return "", ""
}

func isRepositoryURL(u *url.URL) bool {
	switch u.Scheme {
	case "https", "ssh":
		return u.Host != "" && u.Path != ""
	case "file":
		return u.Path != ""
	}
	return false
}
