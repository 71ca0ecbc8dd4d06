package job

import "github.com/dbbot/dbbot/ops/testkit/proxytest"

// outages has the ways in which a state database becomes unavailable.
var outages = map[string]func(proxytest.Proxy){
	"connections break and are refused": func(p proxytest.Proxy) { p.Stop() },
	// The server still sees the connections, because something between holds them open.
	"connections hang": func(p proxytest.Proxy) {
		for _, stream := range []string{"upstream", "downstream"} {
			p.AddToxic(`{"name": "` + stream + `", "type": "timeout", "stream": "` + stream + `", "attributes": {"timeout": 0}}`)
		}
	},
}
