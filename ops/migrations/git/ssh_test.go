package git

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// TestGitLoadOverSSHNeedsDeployKeyAndKnownHost signs in with the installed ssh to a server that accepts one key and serves a folder.
func TestGitLoadOverSSHNeedsDeployKeyAndKnownHost(t *testing.T) {
	installed, err := exec.LookPath("ssh")
	if err != nil {
		t.Skip("ssh is not installed")
	}
	r := newTestRepository(t)
	r.commit("Orders", "db/1_orders.up.sql")
	key, public := newKey(t)
	another, _ := newKey(t)
	address, host := startSSHServer(t, public)
	known := filepath.Join(t.TempDir(), "known_hosts")
	port := address[strings.LastIndex(address, ":")+1:]
	line := "[127.0.0.1]:" + port + " " + string(ssh.MarshalAuthorizedKey(host))
	bin := t.TempDir()
	with := "#!/bin/sh\nexec " + installed + " -F none -o UserKnownHostsFile=" + known + ` "$@"` + "\n" // where the machine's own list would be
	if err := os.WriteFile(filepath.Join(bin, "ssh"), []byte(with), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	at := planner.Folder{Tool: planner.GolangMigrate, Dir: "db", Repository: New(Config{URL: "ssh://git@" + address + r.dir, Key: key})}
	if _, err := at.Load(); err == nil || !strings.Contains(ops.ErrorMessageWithHint(err, ""), "ssh does not know the host key of") {
		t.Errorf("got %v, want an error about the unknown host key", err)
	}
	if err := os.WriteFile(known, []byte(line), 0o600); err != nil {
		t.Fatal(err)
	}
	if set := loadFolder(t, at); joinMigrationNames(set) != "1_orders" || !strings.HasPrefix(set.Commit.URL, "https://127.0.0.1/") {
		t.Errorf("got %v, %+v, want 1_orders with a link to the commit", joinMigrationNames(set), set.Commit)
	}
	at.Repository = New(Config{URL: "ssh://git@" + address + r.dir + "/.git", Key: another})
	if _, err := at.Load(); err == nil || !strings.Contains(ops.ErrorMessageWithHint(err, ""), "refuses dbbot's SSH key. Set GIT_SSH_KEY") {
		t.Errorf("got %v, want an error about the refused key", err)
	}
}

// newKey returns a key as ssh-keygen writes it, but without the newline at the end, as environment variables usually have it.
func newKey(t *testing.T) (ops.Secret, ssh.PublicKey) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	block, err := ssh.MarshalPrivateKey(private, "")
	if err != nil {
		t.Fatal(err)
	}
	shown, err := ssh.NewPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	return ops.Secret(strings.TrimSpace(string(pem.EncodeToMemory(block)))), shown
}

// startSSHServer runs the commands of a client that has the key. The only client is git.
func startSSHServer(t *testing.T, allowed ssh.PublicKey) (address string, host ssh.PublicKey) {
	t.Helper()
	key, host := newKey(t)
	signer, err := ssh.ParsePrivateKey([]byte(key.Reveal()))
	if err != nil {
		t.Fatal(err)
	}
	config := &ssh.ServerConfig{PublicKeyCallback: func(_ ssh.ConnMetadata, offered ssh.PublicKey) (*ssh.Permissions, error) {
		if string(offered.Marshal()) != string(allowed.Marshal()) {
			return nil, os.ErrPermission
		}
		return &ssh.Permissions{}, nil
	}}
	config.AddHostKey(signer)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go serveGit(conn, config)
		}
	}()
	return listener.Addr().String(), host
}

func serveGit(conn net.Conn, config *ssh.ServerConfig) {
	defer conn.Close()
	_, channels, requests, err := ssh.NewServerConn(conn, config)
	if err != nil {
		return // another key
	}
	go ssh.DiscardRequests(requests)
	for newChannel := range channels {
		channel, requests, err := newChannel.Accept()
		if err != nil {
			return
		}
		for request := range requests {
			if request.Type != "exec" {
				_ = request.Reply(request.Type == "env", nil)
				continue
			}
			var line struct{ Command string }
			_ = request.Reply(ssh.Unmarshal(request.Payload, &line) == nil, nil)
			git := exec.Command("sh", "-c", line.Command)
			git.Stdin, git.Stdout, git.Stderr = channel, channel, channel.Stderr()
			status := struct{ Status uint32 }{}
			if git.Run() != nil {
				status.Status = 1
			}
			_, _ = channel.SendRequest("exit-status", false, ssh.Marshal(status))
			_ = channel.Close()
		}
	}
}
