package app

import (
	"context"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"go.uber.org/goleak"
)

// freePortConfig is a configuration for serve with any free port.
const freePortConfig = configtest.SmallFile + "http: {listen: 127.0.0.1:0}\n"

func TestServeBecomesReadyWithoutRedisAndStopsCleanly(t *testing.T) {
	database := clustertest.NewDatabase(t)
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, before) }) // runs last, after the workspace has closed its connections
	vars, _ := programtest.StartSlack(t, nil)
	path := configtest.WriteFile(t, freePortConfig+"redis: {url: 'redis://:swordfish@"+clustertest.UnusedAddress(t)+"/0'}\n")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var log programtest.LockedBuffer
	ended := make(chan int, 1)
	go func() {
		ended <- programtest.Program.Run(ctx, []string{"serve", "-c", path}, configtest.NewEnvironment(configtest.WithVariables(vars, "DATABASE_URL", database)), &log, &log)
	}()

	address := "http://" + programtest.WaitForLog(t, &log, `http=([0-9.:]+)`)
	programtest.WaitForLog(t, &log, "msg=ready")
	if code, body := programtest.FetchPage(t, address+"/readyz"); code != http.StatusOK || !strings.Contains(body, "orders: up") {
		t.Errorf("/readyz = %d %s, want 200 and orders: up", code, body)
	}
	for _, metric := range []string{`dbbot_database_up{database="orders"} 1`, "dbbot_slack_"} {
		if _, body := programtest.FetchPage(t, address+"/metrics"); !strings.Contains(body, metric) {
			t.Errorf("/metrics lacks %s", metric)
		}
	}

	stop()
	if code := <-ended; code != 0 || !strings.Contains(log.String(), "msg=stopped") {
		t.Errorf("exit %d, want 0 and msg=stopped:\n%s", code, &log)
	}
	http.DefaultClient.CloseIdleConnections()
	if strings.Contains(log.String(), "swordfish") {
		t.Errorf("a password is logged:\n%s", &log)
	}
}

func TestServeTakesTeamFromSlackIfNotConfigured(t *testing.T) {
	t.Chdir(t.TempDir())
	vars, workspace := programtest.StartSlack(t, nil)
	vars = configtest.WithVariables(vars, "DATABASE_URL", clustertest.NewDatabase(t))
	if err := os.WriteFile(config.DefaultFile, []byte("http: {listen: 127.0.0.1:0}\ndatabases: [{name: only, environment: production, url: '${DATABASE_URL}'}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var log programtest.LockedBuffer
	ended := make(chan int, 1)
	go func() {
		ended <- programtest.Program.Run(ctx, []string{"serve"}, configtest.NewEnvironment(vars), &log, &log)
	}()
	programtest.WaitForLog(t, &log, "msg=ready")
	if _, err := workspace.Slash(t.Context(), "U0ANA", "C0ORDERS", "/db whoami"); err != nil {
		t.Fatal(err)
	}
	clustertest.WaitUntil(t, "an answer that knows who asks", func() bool {
		for _, m := range workspace.Messages("C0ORDERS", "U0ANA") {
			text := programtest.MessageText(m) // without the team, dbbot would refuse Ana as an external person
			if strings.Contains(text, "User U0ANA") && strings.Contains(text, "You cannot change") {
				return true
			}
		}
		return false
	})
	stop()
	if code := <-ended; code != 0 {
		t.Errorf("exit %d, want 0:\n%s", code, &log)
	}
}

func TestServeAnswersWithoutConfigurationFile(t *testing.T) {
	t.Chdir(t.TempDir()) // a folder without a configuration file
	free, err := Listen(config.Defaults().HTTP.Listen)
	if err != nil {
		t.Skip("without a file the address is always the same:", err)
	}
	free.Close()
	vars, workspace := programtest.StartSlack(t, nil)
	vars = configtest.WithVariables(vars, "DATABASE_URL", clustertest.NewDatabase(t))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var log programtest.LockedBuffer
	ended := make(chan int, 1)
	go func() {
		ended <- programtest.Program.Run(ctx, []string{"serve"}, configtest.NewEnvironment(vars), &log, &log)
	}()
	programtest.WaitForLog(t, &log, "msg=ready")
	if _, err := workspace.Slash(t.Context(), "U0ANA", "C0ORDERS", "/db status"); err != nil {
		t.Fatal(err)
	}
	clustertest.WaitUntil(t, "an answer", func() bool {
		answers := workspace.Messages("C0ORDERS", "U0ANA")
		return len(answers) > 0 && strings.Contains(programtest.MessageText(answers[len(answers)-1]), "production")
	})
	stop()
	if code := <-ended; code != 0 {
		t.Errorf("exit %d, want 0:\n%s", code, &log)
	}
}

func TestServeExitsIfSlackRejectsToken(t *testing.T) {
	t.Parallel()
	vars, _ := programtest.StartSlack(t, nil)
	vars = configtest.WithVariables(vars, "DATABASE_URL", "postgres://"+clustertest.UnusedAddress(t)+"/orders", "SLACK_BOT_TOKEN", "xoxb-unknown")
	code, _, errs := programtest.Run(t, vars, "serve", "-c", configtest.WriteFile(t, freePortConfig))
	if code != 1 || !strings.Contains(errs, "dbbot: ") || strings.Contains(errs, "xoxb-unknown") {
		t.Errorf("exit %d, want 1 and an error without the token:\n%s", code, errs)
	}
}

func TestServeExitsIfHTTPAddressIsInUse(t *testing.T) {
	t.Parallel()
	taken, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	vars, _ := programtest.StartSlack(t, nil)
	vars = configtest.WithVariables(vars, "DATABASE_URL", "postgres://"+clustertest.UnusedAddress(t)+"/orders")
	code, _, errs := programtest.Run(t, vars, "serve", "-c", configtest.WriteFile(t, configtest.SmallFile+"http: {listen: "+taken.Addr().String()+"}\n"))
	if code != 1 || !strings.Contains(errs, "address already in use") {
		t.Errorf("exit %d, want 1 and an error about the address:\n%s", code, errs)
	}
}

func TestServeStopsCleanlyOnSIGTERM(t *testing.T) {
	t.Parallel()
	vars, _ := programtest.StartSlack(t, nil)
	vars = configtest.WithVariables(vars, "DATABASE_URL", "postgres://"+clustertest.UnusedAddress(t)+"/orders")
	child, log := programtest.StartProcess(t, vars, "serve", "-c", configtest.WriteFile(t, freePortConfig))
	programtest.WaitForLog(t, log, "msg=ready") // by then, dbbot knows that the database is down
	if err := child.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := child.Wait(); err != nil || !strings.Contains(log.String(), "msg=stopped") {
		t.Errorf("Wait = %v, want success and msg=stopped:\n%s", err, log)
	}
}
