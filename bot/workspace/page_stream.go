package workspace

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"
)

const (
	// maxRecentEvents limits the events that a page can receive late after it lost its connection.
	maxRecentEvents = 500
	// maxQueuedEvents limits the events that wait for one slow page. A page with more waiting events must reload.
	maxQueuedEvents = 512
	// recentEventsTTL is the time for which events are stored while no page is open. A page that reloads is back within
	// this time.
	recentEventsTTL = 30 * time.Second
	// heartbeatInterval is the time between the comments that keep a stream alive for proxies and for the page's own
	// timeout.
	heartbeatInterval = 15 * time.Second
)

// audience defines who can see an event: one user, everybody who can see a channel, or (if empty) everybody.
type audience struct {
	user    string
	channel *channel
}

// pageEvent is a server-sent event.
type pageEvent struct {
	seq      int
	name     string
	data     []byte
	audience audience
}

// pageHub sends events to the open pages. Server.mu guards it.
type pageHub struct {
	lastSeq        int
	recentEvents   ring[pageEvent]
	streams        map[*pageStream]bool
	lastPageSeenAt time.Time
}

type pageStream struct {
	person     *Person
	queue      chan pageEvent
	overflowed bool
}

// publish sends an event to the pages that can see it. It calls data only if a page is open or was open recently.
func (p *pageHub) publish(name string, allowed audience, data func() any) {
	p.lastSeq++
	if len(p.streams) == 0 && time.Since(p.lastPageSeenAt) > recentEventsTTL {
		p.recentEvents = ring[pageEvent]{max: maxRecentEvents}
		return
	}
	e := pageEvent{seq: p.lastSeq, name: name, data: encodeJSON(data()), audience: allowed}
	p.recentEvents.add(e)
	for stream := range p.streams {
		if stream.overflowed || !stream.canSee(allowed) {
			continue
		}
		select {
		case stream.queue <- e:
		default:
			stream.overflowed = true
			close(stream.queue)
		}
	}
}

func (p *pageStream) canSee(to audience) bool {
	if to.user != "" {
		return to.user == p.person.ID
	}
	return to.channel == nil || to.channel.isVisibleTo(p.person)
}

// serveStream sends a page the events that its person can see. After a lost connection, it first sends the events after
// Last-Event-ID.
func (s *Server) serveStream(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	person := s.people.byID[r.URL.Query().Get("as")]
	if person == nil || person.Kind == Deleted || s.closed {
		s.mu.Unlock()
		http.Error(w, "unknown person", http.StatusNotFound)
		return
	}
	p := &pageStream{person: person, queue: make(chan pageEvent, maxQueuedEvents)}
	s.pageHub.streams[p] = true
	s.pageHub.lastPageSeenAt = time.Now()
	missed, reload := s.pageHub.missedEvents(r.Header.Get("Last-Event-ID"), p)
	seq := s.pageHub.lastSeq
	s.background.Add(1)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.pageHub.streams, p)
		s.pageHub.lastPageSeenAt = time.Now()
		s.mu.Unlock()
		s.background.Done()
	}()

	header := w.Header()
	header.Set("Content-Type", "text/event-stream")
	header.Set("Cache-Control", "no-store")
	flush := http.NewResponseController(w)
	soon := func() time.Time { return time.Now().Add(heartbeatInterval + writeTimeout) } // the next write comes within this time
	if flush.SetWriteDeadline(soon()) != nil {
		return
	}
	defer flush.SetWriteDeadline(time.Time{}) // the connection may serve other requests
	fmt.Fprintf(w, "retry: 500\nid: %d\nevent: ready\ndata: {}\n\n", seq)
	if reload {
		fmt.Fprint(w, "event: reload\ndata: {}\n\n")
	}
	for _, e := range missed {
		e.write(w)
	}
	beat := time.NewTicker(heartbeatInterval)
	defer beat.Stop()
	for {
		if flush.Flush() != nil || flush.SetWriteDeadline(soon()) != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-s.stop:
			return
		case <-beat.C:
			fmt.Fprint(w, ": still here\n\n")
		case e, ok := <-p.queue:
			if !ok {
				fmt.Fprint(w, "event: reload\ndata: {}\n\n")
				return
			}
			e.write(w)
			for range len(p.queue) { // what has piled up goes out with one flush
				if e, ok = <-p.queue; ok {
					e.write(w)
				}
			}
		}
	}
}

func (p *pageEvent) write(w http.ResponseWriter) {
	fmt.Fprintf(w, "id: %d\nevent: %s\ndata: %s\n\n", p.seq, p.name, p.data)
}

// missedEvents lists the events after an id for a page; reload is true where some of them are no longer known.
func (p *pageHub) missedEvents(last string, stream *pageStream) (missed []pageEvent, reload bool) {
	seq, err := strconv.Atoi(last)
	if last == "" || err == nil && seq == p.lastSeq {
		return nil, false
	}
	recent := p.recentEvents.all()
	if err != nil || seq > p.lastSeq || len(recent) == 0 || recent[0].seq > seq+1 {
		return nil, true
	}
	return slices.DeleteFunc(recent, func(e pageEvent) bool { return e.seq <= seq || !stream.canSee(e.audience) }), false
}
