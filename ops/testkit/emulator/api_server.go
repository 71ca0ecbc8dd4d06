package emulator

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
)

// apiServer handles the requests of an emulator one at a time, counts them, and injects faults.
type apiServer struct {
	mu            sync.Mutex
	pendingFaults []InjectedFault
	requestCounts map[string]int
}

// InjectFaults makes later requests fail. Each fault happens once.
func (a *apiServer) InjectFaults(faults ...InjectedFault) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pendingFaults = append(a.pendingFaults, faults...)
}

// CountRequests returns the number of requests with this HTTP method. For RDS, method is the name of an action, AnyChange or
// AnyCreateOrDelete.
func (a *apiServer) CountRequests(method string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.requestCounts[method]
}

type operation = func(*http.Request) (status int, answer any)

// serveRoutes answers a request with the operation for its route. refuse checks the request first and returns status 0 if it is valid.
// newFault creates an error answer in the service's form.
func (a *apiServer) serveRoutes(
	w http.ResponseWriter, r *http.Request, newFault func(code, message string) any, refuse operation, routes map[string]operation,
) {
	mux := http.NewServeMux()
	for pattern, do := range routes {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			a.answerRequest(w, r, func() (int, any) {
				if status, answer := refuse(r); status != 0 {
					return status, answer
				}
				return do(r)
			}, newFault)
		})
	}
	mux.ServeHTTP(w, r)
}

// answerRequest answers one request, unless a fault is injected for it.
func (a *apiServer) answerRequest(
	w http.ResponseWriter, r *http.Request, operate func() (status int, answer any), newFault func(code, message string) any,
) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fault := a.countRequest(r.Method)
	status, answer := fault.Status, newFault("trouble", "The emulator was told to say this.")
	if fault.Status == 0 {
		status, answer = operate()
	}
	if fault.LosesAnswer {
		panic(http.ErrAbortHandler) // the connection ends without an answer
	}
	if fault.RetryAfter > 0 {
		w.Header().Set("Retry-After", fmt.Sprint(int(fault.RetryAfter.Seconds())))
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(status)
	if answer != nil {
		_ = json.NewEncoder(w).Encode(answer) // the client may have closed the connection
	}
}

// countRequest counts a request under all its names, and returns the fault that is injected for one of them, if any.
func (a *apiServer) countRequest(names ...string) (fault InjectedFault) {
	if a.requestCounts == nil {
		a.requestCounts = map[string]int{}
	}
	for _, name := range names {
		a.requestCounts[name]++
	}
	i := slices.IndexFunc(a.pendingFaults, func(f InjectedFault) bool { return slices.Contains(names, f.Method) })
	if i >= 0 {
		fault = a.pendingFaults[i]
		a.pendingFaults = slices.Delete(a.pendingFaults, i, i+1)
	}
	return fault
}

// decodeBody reads a JSON body. It refuses unknown fields, like the services.
func decodeBody(r *http.Request, result any) error {
	reader := json.NewDecoder(r.Body)
	reader.DisallowUnknownFields()
	return reader.Decode(result)
}
