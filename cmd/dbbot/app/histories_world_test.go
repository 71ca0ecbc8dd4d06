package app

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const withVerifiedBackups = `backup: {store: "file://${STORE}", notify: failures}`

// allowRestores lets the owner end the sessions of a database that it replaces.
var allowRestores = onServer("GRANT pg_signal_backend TO {shop}")

func (w *world) listBackupIDs() (ids []string) {
	files, err := filepath.Glob(filepath.Join(w.shop.Store, "shop", "*", backup.ManifestFile))
	testkit.FailOnError(w.t, err)
	for _, file := range files {
		ids = append(ids, filepath.Base(filepath.Dir(file)))
	}
	return ids
}

// createBackup returns the id of a new backup.
func (w *world) createBackup() string {
	earlier := w.listBackupIDs()
	_, result := w.carryOut("backup now shop")
	for _, id := range w.listBackupIDs() {
		if !slices.Contains(earlier, id) {
			return id
		}
	}

	w.t.Fatalf("got no backup:\n%s", result)
	return ""
}

// readNewestCard returns the text of the card of the last request.
func (w *world) readNewestCard() string {
	id := programtest.QueryValue[int](w.t, w.stateConn, "SELECT max(id) FROM dbbot.requests")
	for _, message := range w.slack.Messages(problemChannel, "") {
		text := programtest.MessageText(message)
		if strings.Contains(text, fmt.Sprintf("Request #%d ", id)) {
			return text
		}
	}

	w.t.Fatalf("request %d has no card", id)
	return ""
}

// carryOut requests a change, approves it if necessary, and returns its card before and after the run.
func (w *world) carryOut(line string) (plan, result string) {
	w.request(line)
	plan = w.readNewestCard()

	id := programtest.QueryValue[int](w.t, w.stateConn, "SELECT max(id) FROM dbbot.requests")
	isPending := fmt.Sprintf("SELECT state = 'pending' FROM dbbot.requests WHERE id = %d", id)
	if programtest.QueryValue[bool](w.t, w.stateConn, isPending) {
		w.approveWithName()
	}

	result = w.readNewestCard()
	if !strings.Contains(result, "succeeded") {
		w.t.Fatalf("%s has not succeeded:\n%s", line, result)
	}
	return plan, result
}

// approveWithName also types the database's name, if a form asks for it.
func (w *world) approveWithName() {
	for _, message := range w.slack.Messages(problemChannel, "") {
		if strings.Contains(string(message.Blocks), `"action_id":"approve"`) {
			_, err := w.slack.Click(w.t.Context(), "U0LEE", problemChannel, message.TS, "approve")
			testkit.FailOnError(w.t, err)
		}
	}

	clustertest.WaitUntil(w.t, "the request is approved", func() bool {
		for _, form := range w.slack.Views("U0LEE") {
			w.submitName(form)
		}

		const sql = "SELECT NOT EXISTS (SELECT FROM dbbot.requests WHERE state = 'pending')"
		return programtest.QueryValue[bool](w.t, w.stateConn, sql)
	})
	w.waitUntilIdle()
}

func (w *world) submitName(encodedForm json.RawMessage) {
	var form struct {
		ID     string
		Blocks []struct {
			Type    string
			ID      string `json:"block_id"`
			Element struct {
				ID string `json:"action_id"`
			}
		}
	}
	testkit.FailOnError(w.t, json.Unmarshal(encodedForm, &form))

	values := map[string]any{}
	for _, block := range form.Blocks {
		if block.Type == "input" {
			values[block.ID] = map[string]any{block.Element.ID: map[string]string{"value": "shop"}}
		}
	}

	state, err := json.Marshal(map[string]any{"values": values})
	testkit.FailOnError(w.t, err)
	_, err = w.slack.Submit(w.t.Context(), "U0LEE", form.ID, state)
	testkit.FailOnError(w.t, err)
}

// copyBackup returns the name of a new copy, and its card. arguments may be empty.
func (w *world) copyBackup(id, arguments string) (name, card string) {
	_, card = w.carryOut("restore copy " + id + " shop " + arguments)
	sql := "SELECT datname::text FROM pg_database WHERE starts_with(datname, 'shop_2') AND datdba = " +
		"(SELECT oid FROM pg_roles WHERE rolname = current_user) ORDER BY oid DESC LIMIT 1"
	return w.query(sql), card
}

func (w *world) query(sql string) string { return clustertest.QueryText(w.t, w.shop.URL, sql) }

func expectText(t *testing.T, text, want string) {
	t.Helper()
	if !strings.Contains(text, want) {
		t.Errorf("want %q in:\n%s", want, text)
	}
}

func expectNoText(t *testing.T, text, unwanted string) {
	t.Helper()
	if strings.Contains(text, unwanted) {
		t.Errorf("want no %q in:\n%s", unwanted, text)
	}
}
