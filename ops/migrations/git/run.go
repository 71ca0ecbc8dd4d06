package git

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/clients"
)

// scratchRepository is an empty repository for a single read. Its folder is also git's home directory during the read.
type scratchRepository struct {
	*Repository
	dir string
}

const (
	scratchPrefix = "reading-" // of the folder's name
	scratchTTL    = time.Hour  // after this time, the process that created the folder must be dead
)

func (r *Repository) newScratchRepository() (scratchRepository, error) {
	r.removeOldScratchRepositories()
	home, err := os.MkdirTemp(r.cacheDir, scratchPrefix) // in the system's temporary folder if there is no cache
	if err != nil {
		return scratchRepository{}, &ops.Error{Message: "dbbot could not create a temporary folder to read " + r.String() + ".", Cause: err}
	}
	scratch := scratchRepository{r, home}
	err = os.WriteFile(filepath.Join(home, "config"), []byte(scratch.gitConfig()), 0o600)
	if err != nil {
		scratch.remove()
	}
	return scratch, err
}

// removeOldScratchRepositories removes the scratch repositories of dead processes.
func (r *Repository) removeOldScratchRepositories() {
	if r.cacheDir == "" {
		return
	}
	scratchDirs, _ := filepath.Glob(filepath.Join(r.cacheDir, scratchPrefix+"*")) // an error means that the path is not a valid pattern
	for _, dir := range scratchDirs {
		if info, err := os.Stat(dir); err == nil && time.Since(info.ModTime()) > scratchTTL {
			_ = os.RemoveAll(dir)
		}
	}
}

func (s scratchRepository) remove()        { _ = os.RemoveAll(s.dir) }
func (s scratchRepository) gitDir() string { return filepath.Join(s.dir, "repository") }

// gitConfig returns git's configuration. git need not maintain a repository that dbbot soon deletes, or wait until the disk has
// written it. The other settings are for a repository in a folder. There, git is also the server: it must allow partial
// fetches, and repositories of other users.
func (s scratchRepository) gitConfig() string {
	config := "[core]\n\tfsync = none\n[maintenance]\n\tauto = false\n" +
		"[uploadpack]\n\tallowFilter = true\n\tallowAnySHA1InWant = true\n[safe]\n"
	if host, path := s.hostAndPath(); host == "" {
		for _, suffix := range []string{"", "/.git", ".git"} {
			config += fmt.Sprintf("\tdirectory = %q\n", "/"+path+suffix)
		}
	}
	return config
}

// environment returns git's environment variables. They contain the token, so that it is neither on the disk nor among the
// arguments. They also keep git from asking for passwords and from reading other configuration.
func (s scratchRepository) environment() []string {
	env := []string{
		"HOME=" + s.dir, "GIT_CONFIG_GLOBAL=" + filepath.Join(s.dir, "config"), "GIT_CONFIG_NOSYSTEM=1",
		"GIT_TERMINAL_PROMPT=0", "GIT_ASKPASS=true", "GIT_ALLOW_PROTOCOL=https:ssh:file", "GIT_PROTOCOL_FROM_USER=0",
		"GIT_HTTP_LOW_SPEED_LIMIT=1", "GIT_HTTP_LOW_SPEED_TIME=20", // ends a request after 20 seconds of silence
	}
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy"} { // dbbot itself uses these, too
		if value, isSet := os.LookupEnv(name); isSet {
			env = append(env, name+"="+value)
		}
	}
	if certFile := os.Getenv("SSL_CERT_FILE"); certFile != "" { // for a company's own host; git has another name for this variable
		env = append(env, "GIT_SSL_CAINFO="+certFile)
	}
	ssh := "ssh -o BatchMode=yes -o StrictHostKeyChecking=yes -o ConnectTimeout=10"
	if s.Key != "" {
		ssh += " -o IdentitiesOnly=yes -i " + clients.SecretFilePath
	}
	if host, _ := s.hostAndPath(); s.FetchesWithToken() {
		login := base64.StdEncoding.EncodeToString([]byte(s.tokenUserName() + ":" + s.Token.Reveal()))
		env = append(env,
			"GIT_CONFIG_COUNT=1",
			"GIT_CONFIG_KEY_0=http.https://"+host+"/.extraHeader",
			"GIT_CONFIG_VALUE_0=Authorization: Basic "+login,
		)
	}
	return append(env, "GIT_SSH_COMMAND="+ssh)
}

func (s scratchRepository) runGit(ctx context.Context, stdin io.Reader, args ...string) ([]byte, error) {
	path, err := exec.LookPath("git")
	if err != nil {
		return nil, &ops.Error{
			Message: "dbbot needs git to read " + s.String() + ", but git is not installed.",
			Hint:    "Install the package git where dbbot runs.", Cause: err,
		}
	}
	out := &boundedBuffer{}
	options := []string{"-c", "remote.origin.url=" + s.URL}
	if args[0] != "ls-remote" { // this command needs no local repository
		options = append(options, "--git-dir="+s.gitDir(),
			"-c", "remote.origin.promisor=true", "-c", "remote.origin.partialclonefilter=blob:none")
	}
	key := s.Key
	if key != "" {
		key += "\n" // ssh needs a newline at the end, which most environment variables do not have
	}
	err = clients.Run(ctx, clients.Command{
		Path: path, Args: append(options, args...), Env: s.environment(), SecretFileContent: key, Stdin: stdin, Stdout: out,
	})
	return out.Bytes(), s.explainError(err)
}

// boundedBuffer stores git's output, up to the limits for a migration folder.
type boundedBuffer struct{ bytes.Buffer }

func (b *boundedBuffer) Write(p []byte) (int, error) {
	if b.Len()+len(p) > planner.MaxFolderBytes+planner.MaxFiles*100 {
		return 0, &ops.Error{
			Message: "The migrations folder has more than " + ops.FormatCount(planner.MaxFolderBytes>>20, "megabyte") + ".",
			Hint:    "Check migrations.dir.",
		}
	}
	return b.Buffer.Write(p)
}

// knownErrors maps parts of git's messages, in lower case, to messages for people. The first match counts.
var knownErrors = []struct{ said, message, hint string }{
	{
		"host key verification failed", "ssh does not know the host key of %s.",
		"Add it to ~/.ssh/known_hosts of the user that runs dbbot. ssh-keyscan shows the key, and the host publishes the right one.",
	},
	{"permission denied", "%s refuses dbbot's SSH key.", "Set GIT_SSH_KEY, or GIT_SSH_KEY_FILE, to a deploy key that may read it."},
	{"authentication failed", refusedTokenText, tokenHint},
	{"returned error: 403", refusedTokenText, tokenHint},
	{"not found", "%s does not exist, or dbbot's token may not read it.", tokenHint},
	{"does not appear to be a git repository", "%s is not a git repository.", "Check migrations.git.url."},
	{"not our ref", "%s no longer has this commit.", "A force push may have removed it. Name a branch or a pull request."},
	{"couldn't find remote ref", "%s no longer has this commit or branch.", "Name another commit or branch."},
}

// refusedTokenText is only true with a token. Hosts also refuse requests without one if the repository is private or its name is wrong.
const refusedTokenText = "%s does not accept dbbot's token."

const tokenHint = "Set GIT_TOKEN, or GIT_TOKEN_FILE, where dbbot runs, to a token that may read the repository's contents. " +
	"Also check migrations.git.url."

// explainError converts an error of git to an *ops.Error for people.
func (s scratchRepository) explainError(err error) error {
	failure, hasFailure := errors.AsType[*clients.Failure](err)
	if !hasFailure {
		if errors.Is(err, context.DeadlineExceeded) {
			return &ops.Error{Message: s.String() + " did not answer in time.", Cause: errors.Join(ops.ErrUnavailable, err)}
		}
		return err
	}
	output := strings.ToLower(strings.Join(failure.StderrTail, "\n"))
	for _, known := range knownErrors {
		if !strings.Contains(output, known.said) {
			continue
		}
		message := known.message
		if message == refusedTokenText && s.Token != "" {
			return s.explainRefusedToken(failure.StderrTail, err)
		}
		if message == refusedTokenText {
			message = "%s does not exist or is not public."
		}
		return &ops.Error{Message: fmt.Sprintf(message, s.String()), Hint: known.hint, Cause: err}
	}
	reason := cmp.Or(ops.RedactedExcerpt(strings.TrimSuffix(failure.FirstErrorOrLastLine(), ".")), "git gave no reason")
	return &ops.Error{
		Message: s.String() + " could not be read: " + reason + ".",
		Cause:   errors.Join(ops.ErrUnavailable, err),
	}
}

// FindMigrationsInCheckout finds the folders with migrations in the git checkout that contains a folder of this machine. They are read from the
// repository from which the checkout was cloned or, if dbbot cannot use its address, from this machine. Errors are *ops.Error.
func FindMigrationsInCheckout(dir string) ([]planner.Folder, error) {
	root := runGitInFolder(dir, "rev-parse", "--show-toplevel")
	if root == "" {
		return nil, nil
	}
	originURL := runGitInFolder(dir, "config", "--get", "remote.origin.url")
	if u, err := url.Parse(originURL); err == nil && u.Scheme == "https" {
		u.User = nil // the personal token of the person who cloned the repository
		originURL = u.String()
	}
	return FindMigrationsInCopy(root, originURL)
}

// FindMigrationsInCopy is FindMigrationsInCheckout for a folder with the files of the repository at originURL.
func FindMigrationsInCopy(root, originURL string) (found []planner.Folder, _ error) {
	folders, err := planner.FindFolders(root)
	if err != nil {
		return nil, err
	}
	urlProblem, _ := CheckRepositoryURL(originURL)
	for _, folder := range folders {
		set, err := folder.Load()
		if err != nil || len(set.Migrations) == 0 {
			continue
		}
		relativeDir, err := filepath.Rel(root, folder.Dir)
		if err == nil && urlProblem == "" {
			folder.Dir, folder.Repository = filepath.ToSlash(relativeDir), New(Config{URL: originURL})
		}
		found = append(found, folder)
	}
	return found, nil
}

// runGitInFolder returns the output of a git command in a folder, or "" if the command fails.
func runGitInFolder(dir string, args ...string) string {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	gitPath, err := exec.LookPath("git")
	if err != nil {
		return ""
	}
	absoluteDir, err := filepath.Abs(dir)
	if err != nil {
		return ""
	}
	var out bytes.Buffer
	err = clients.Run(ctx, clients.Command{Path: gitPath, Args: append([]string{"-C", absoluteDir}, args...), Stdout: &out})
	if err != nil {
		return ""
	}
	return strings.TrimSpace(out.String())
}
