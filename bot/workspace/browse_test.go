package workspace

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// TestOpeningBrowserStartsSystemOpenerWithURL checks that the system's opener is started with the address, and that nothing is started without a screen.
func TestOpeningBrowserStartsSystemOpenerWithURL(t *testing.T) {
	dir := t.TempDir()
	outputFile := filepath.Join(dir, "said")
	for _, name := range []string{"open", "xdg-open"} {
		script := "#!/bin/sh\nprintf %s \"$1\" >" + outputFile + ".part && mv " + outputFile + ".part " + outputFile + "\n"
		if err := os.WriteFile(filepath.Join(dir, name), []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":/bin:/usr/bin")
	t.Setenv("DISPLAY", ":0")
	const address = "http://127.0.0.1:9190"
	if err := Browse(address); err != nil {
		t.Fatal(err)
	}
	deadline, tick := time.After(time.Minute), time.NewTicker(5*time.Millisecond)
	defer tick.Stop()
	for {
		if got, err := os.ReadFile(outputFile); err == nil {
			if string(got) != address {
				t.Errorf("the opener got %q, want %q", got, address)
			}
			break
		}
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatal("timed out waiting for the opener")
		}
	}
}

func TestOpeningBrowserFailsWithoutDisplay(t *testing.T) {
	if runtime.GOOS == "darwin" {
		t.Skip("macOS always has a screen")
	}
	t.Setenv("DISPLAY", "")
	t.Setenv("WAYLAND_DISPLAY", "")
	if err := Browse("http://127.0.0.1"); err == nil || !strings.Contains(err.Error(), "no screen") {
		t.Errorf("got %v, want \"no screen\"", err)
	}
}
