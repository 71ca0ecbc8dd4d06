package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
	"github.com/dbbot/dbbot/ops"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Limits of the HTTP server, whose answers are short and come from memory.
const (
	HeaderTimeout       = 5 * time.Second
	ResponseTimeout     = 10 * time.Second
	idleTimeout         = time.Minute // longer than the usual interval of a metrics scraper, 15 to 30 s
	httpShutdownTimeout = 2 * time.Second
)

// newRegistry creates the registry for the metrics of this process. Other packages register their own metrics in it.
func newRegistry() *prometheus.Registry {
	r := prometheus.NewRegistry()
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "dbbot_build_info", Help: "The version of dbbot. The value is always 1.", ConstLabels: prometheus.Labels{"version": version.String()},
	})
	build.Set(1)
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), build)
	return r
}

// newHTTPHandler returns the handler for all paths but that of coding agents. /healthz only says that the process answers.
func newHTTPHandler(ready http.Handler, metrics prometheus.Gatherer) *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.Handle("GET /readyz", ready)
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	return mux
}

func Listen(address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, &ops.Error{
			Message: "dbbot cannot listen on " + address + ": " + terminal.InnermostErrorMessage(err) + ".",
			Hint:    "Stop the other program, for example another dbbot. Or set http.listen in " + config.DefaultFile + " to a free address.", Cause: err,
		}
	}
	return l, nil
}

// serveHTTP answers requests until ctx ends. Requests that are running then have httpShutdownTimeout to finish. After that,
// serveHTTP closes all connections, for example those of browsers and load balancers that are connected without a request,
// and returns no error.
func serveHTTP(ctx context.Context, l net.Listener, handler http.Handler) error {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: HeaderTimeout, WriteTimeout: ResponseTimeout, IdleTimeout: idleTimeout}
	stopped := make(chan struct{})
	defer context.AfterFunc(ctx, func() {
		defer close(stopped)
		shutdownCtx, cancel := context.WithTimeout(context.Background(), httpShutdownTimeout)
		defer cancel()
		if server.Shutdown(shutdownCtx) != nil {
			_ = server.Close() // it could only fail to close the listener, which is closed already
		}
	})()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	<-stopped
	return nil
}
