package job

import "github.com/dbbot/dbbot/ops/testkit/clustertest"

// outages has the ways in which a state database becomes unavailable.
var outages = map[string]func(clustertest.Proxy){
	"connections break and are refused": func(p clustertest.Proxy) { p.Stop() },
	// The server still sees the connections, because something between holds them open.
	"connections hang": func(p clustertest.Proxy) {
		for _, stream := range []string{"upstream", "downstream"} {
			p.AddToxic(`{"name": "` + stream + `", "type": "timeout", "stream": "` + stream + `", "attributes": {"timeout": 0}}`)
		}
	},
}
