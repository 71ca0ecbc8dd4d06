package workspace

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"io/fs"
	"net/http"
	"slices"
	"sync"
)

// pageSources are the page's files. The server sends them as one document, so the page needs no build step and no
// further requests.
//
//go:embed page/*.html page/*.css page/*.js
var pageSources embed.FS

var assembledPage = sync.OnceValues(assemblePage)

// servePage serves the page. The content security policy allows only the page's own script and style, and requests only
// to this server, whatever a message contains.
func servePage(w http.ResponseWriter, _ *http.Request) {
	page, policy := assembledPage()
	header := w.Header()
	header.Set("Content-Type", "text/html; charset=utf-8")
	header.Set("Content-Security-Policy", policy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cache-Control", "no-cache")
	_, _ = w.Write(page) // nobody reads an error if the client is gone
}

// assemblePage puts all styles and scripts into the document, and returns it with its content security policy. The
// scripts share one function scope. They run after the document is complete, so their order does not matter.
func assemblePage() (body []byte, policy string) {
	style := joinPageSources("page/*.css")
	script := append(append([]byte("\"use strict\";(() => {\n"), joinPageSources("page/*.js")...), "})();\n"...)
	body = mustReadPageSource("page/index.html")
	body = bytes.Replace(body, []byte("/*style*/"), style, 1)
	body = bytes.Replace(body, []byte("/*script*/"), script, 1)
	policy = fmt.Sprintf("default-src 'none'; script-src %s; style-src %s; img-src 'self' data:; connect-src 'self'; "+
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'", cspDigest(script), cspDigest(style))
	return body, policy
}

func joinPageSources(pattern string) []byte {
	names, _ := fs.Glob(pageSources, pattern) // the embed directive guarantees a match
	var joined []byte
	for _, name := range names {
		joined = append(joined, mustReadPageSource(name)...)
	}
	return joined
}

func mustReadPageSource(name string) []byte {
	data, err := pageSources.ReadFile(name)
	if err != nil {
		panic(err)
	}
	return data
}

func cspDigest(source []byte) string {
	sum := sha256.Sum256(source)
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// pageHistoryLimit is the number of messages that the page reads at once.
const pageHistoryLimit = 200

// pageBootData returns the workspace as one person sees it. If as is not an active person, the answer is for the first
// full member.
func (s *Server) pageBootData(as string) (fields, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	me := s.people.byID[as]
	if me == nil || me.Kind == Deleted {
		me = findFirst(s.people.ordered, func(p *Person) bool { return p.Kind == Member && p.ID != slackbotID })
	}
	if me == nil {
		return nil, newRefusal("user_not_found")
	}
	out := fields{"team": fields{"id": s.cfg.Team.ID, "name": s.cfg.Team.Name}, "me": me.ID}
	type command struct {
		Command
		App string `json:"app_id"`
	}
	channels, apps, commands := []fields{}, []fields{}, []command{}
	for _, c := range s.channels.ordered {
		if c.isVisibleTo(me) {
			channels = append(channels, c.pageObject(me))
		}
	}
	for _, a := range s.apps {
		for _, c := range a.Commands {
			commands = append(commands, command{c, a.ID})
		}
		apps = append(apps, fields{
			"id": a.ID, "name": a.Name, "bot_user": a.BotUser, "sockets": len(a.sockets),
			"home_tab": a.HomeTab, "messages_tab": a.MessagesTab,
			"messages_tab_read_only": a.MessagesTabReadOnly,
		})
	}
	if len(apps) > 0 {
		out["app"] = apps[0]
	}
	if len(s.cfg.Guide) > 0 {
		out["guide"] = s.cfg.Guide
	}
	out["apps"], out["channels"], out["commands"] = apps, channels, commands
	// The people and groups are encoded while mu is held, because they can change afterwards.
	out["people"], out["usergroups"] = encodeJSON(s.people.ordered), encodeJSON(s.usergroups)
	return out, nil
}

func (c *channel) pageObject(p *Person) fields {
	out := fields{
		"id": c.ID, "name": c.Name, "kind": c.Kind, "topic": c.Topic, "members": c.Members,
		"is_ext_shared": c.isShared(), "is_archived": c.Archived,
	}
	if c.Kind == Direct {
		others := difference(c.Members, []string{p.ID})
		out["im_user"] = append(others, p.ID)[0] // the person themselves if nobody else is left
	}
	return out
}

// pageHistory returns the newest messages of a channel or thread that a person can see, oldest first.
func (s *Server) pageHistory(as, channel, thread string) (out fields, err error) {
	err = s.runLocked(func() {
		p, c := s.requirePersonAndChannel(as, channel)
		out = fields{"messages": c.newestMessages(p.ID, thread, pageHistoryLimit)}
	})
	return out, err
}

// newestMessages returns copies of the newest messages that a person sees in a channel, or in one of its threads,
// oldest first. Like Slack, it shows an ephemeral message with a thread_ts only in its thread. Callers hold mu.
func (c *channel) newestMessages(user, thread string, limit int) []Message {
	out := []Message{}
	for i := len(c.messages) - 1; i >= 0 && len(out) < limit; i-- {
		m := c.messages[i]
		isListed := !m.isThreadOnly()
		if thread != "" {
			isListed = m.TS == thread || m.ThreadTS == thread
		}
		if isListed && m.isVisibleTo(user) {
			out = append(out, *m)
		}
	}
	slices.Reverse(out)
	return out
}
