package demo

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/manifest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
)

// defaultPagePort is fixed, so that a bookmark of the page works again.
const defaultPagePort = 8484

// localSlack is the local workspace, with the tokens of dbbot's app.
type localSlack struct {
	pageURL            string // with a slash at the end
	botToken, appToken ops.Secret
}

func (d *Demo) startLocalSlack(listener net.Listener) error {
	cfg, err := workspace.Load(workspace.Source{Name: "manifest.yml", Text: manifest.YAML}, workspace.DefaultSeed())
	if err != nil {
		return err
	}

	cfg.Channels = putStoryChannelFirst(cfg.Channels)
	for i, person := range cfg.People {
		cfg.People[i].DisplayName = person.RealName
	}
	cfg.Guide = d.listGuideSteps()
	space := workspace.New(cfg)
	d.serveUntilCleanup(listener, space.Handler())
	d.addCleanupFunc(func() error { space.Close(); return nil }) // runs before the cleanup of the server
	d.slack = localSlack{
		pageURL:  "http://" + listener.Addr().String() + "/",
		botToken: ops.Secret(cfg.Apps[0].BotToken), appToken: ops.Secret(cfg.Apps[0].AppToken),
	}
	d.printProgress("a practice Slack, %s, with several people: %s", cfg.Team.Name, d.slack.pageURL)
	return nil
}

// putStoryChannelFirst makes the page open in #orders, also if its address names no channel.
func putStoryChannelFirst(channels []workspace.Channel) []workspace.Channel {
	isStoryChannel := func(c workspace.Channel) bool { return c.Name == "orders" }
	first := ops.Filter(channels, isStoryChannel)
	others := slices.DeleteFunc(slices.Clone(channels), isStoryChannel)

	return append(first, others...)
}

// listenForPage listens on the requested port. If port is 0, it takes the default port, or any free port if the default is
// in use.
func listenForPage(port uint16) (net.Listener, error) {
	number := strconv.Itoa(int(cmp.Or(port, defaultPagePort)))
	listener, err := net.Listen("tcp", "127.0.0.1:"+number)
	switch {
	case err != nil && port == 0:
		return net.Listen("tcp", "127.0.0.1:0")
	case err != nil:
		err = &ops.Error{
			Message: "Port " + number + " cannot be used: " + terminal.InnermostErrorMessage(err) + ".",
			Hint:    "Choose another port with --port, or remove --port.", Cause: err,
		}
	}
	return listener, err
}
