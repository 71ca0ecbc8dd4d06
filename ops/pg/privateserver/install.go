package privateserver

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

type Installer struct {
	Commands [][]string // run them in this order, as root
	Tested   bool       // dbbot may run the commands itself; only on Debian and Ubuntu
}

func InstallCommand() string { return SystemInstaller().String() }

// String returns the commands as one line for a shell.
func (i Installer) String() string {
	if i.Commands == nil {
		return "the packages of your system, or https://www.postgresql.org/download/"
	}
	lines := make([]string, len(i.Commands))
	for n, c := range i.Commands {
		lines[n] = strings.Join(c, " ")
		if runtime.GOOS == "linux" && os.Geteuid() != 0 {
			lines[n] = "sudo " + lines[n]
		}
	}
	return strings.Join(lines, " && ")
}

// Run runs the system's own commands, with sudo unless the user is root.
func (i Installer) Run(ctx context.Context, output io.Writer) error {
	if !i.Tested {
		return &ops.Error{
			Message: "dbbot can install PostgreSQL only on Debian and Ubuntu.",
			Hint:    "On this system, run: " + i.String(),
		}
	}
	for _, words := range i.Commands {
		if os.Geteuid() != 0 {
			words = append([]string{"sudo"}, words...)
		}
		command := exec.CommandContext(ctx, words[0], words[1:]...)
		command.Stdin, command.Stdout, command.Stderr = os.Stdin, output, output
		if err := command.Run(); err != nil {
			return &ops.Error{
				Message: "The installation failed: " + err.Error() + ".",
				Hint:    "Run it yourself: " + i.String(), Cause: err,
			}
		}
	}
	return nil
}

// addRepositoryScript adds the PostgreSQL project's repository, which has all versions.
// It is part of the package postgresql-common.
const addRepositoryScript = "/usr/share/postgresql-common/pgdg/apt.postgresql.org.sh"

// NewPackageInstaller installs a package of Debian and Ubuntu. If apt does not know a package of PostgreSQL, it adds
// the project's repository first. On other systems, the installer has no commands.
func NewPackageInstaller(ctx context.Context, name string) Installer {
	if !SystemInstaller().Tested {
		return Installer{}
	}

	commands := [][]string{{"apt-get", "update"}}
	description, _ := runProgram(ctx, "apt-cache", "show", name) // it fails for an unknown package
	if description == "" && strings.HasPrefix(name, "postgresql-") {
		commands = append(commands,
			[]string{"apt-get", "install", "-y", "postgresql-common"}, []string{addRepositoryScript, "-y"})
	}
	return Installer{Tested: true, Commands: append(commands, []string{"apt-get", "install", "-y", name})}
}

func SystemInstaller() Installer {
	return installerFor(runtime.GOOS, readOSRelease("/etc/os-release"))
}

func installerFor(goos string, distributionIDs []string) Installer {
	if goos == "darwin" {
		return Installer{Commands: [][]string{{"brew", "install", "postgresql@17"}}}
	}
	for _, id := range distributionIDs {
		switch id {
		case "debian", "ubuntu":
			return Installer{Tested: true, Commands: [][]string{
				{"apt-get", "update"}, {"apt-get", "install", "-y", "postgresql"},
			}}
		case "fedora", "rhel", "centos":
			return Installer{Commands: [][]string{{"dnf", "install", "-y", "postgresql-server", "postgresql-contrib"}}}
		case "alpine":
			return Installer{Commands: [][]string{{"apk", "add", "postgresql", "postgresql-contrib"}}}
		case "arch":
			return Installer{Commands: [][]string{{"pacman", "-S", "--noconfirm", "postgresql"}}}
		case "suse", "opensuse":
			return Installer{Commands: [][]string{{"zypper", "install", "-y", "postgresql-server", "postgresql-contrib"}}}
		}
	}
	return Installer{}
}

// readOSRelease returns ID and then the words of ID_LIKE (os-release(5)), which start with the closest relative.
func readOSRelease(path string) (ids []string) {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	var like []string
	for lines := bufio.NewScanner(f); lines.Scan(); {
		key, value, _ := strings.Cut(lines.Text(), "=")
		value = strings.Trim(value, `"'`)
		switch key {
		case "ID":
			ids = append(ids, value)
		case "ID_LIKE":
			like = strings.Fields(value)
		}
	}
	return append(ids, like...)
}
