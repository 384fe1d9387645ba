package session

import (
	"context"
	"fmt"
	"testing"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// ZooKeeper before 3.6 refuses requests that read several nodes, and closes the connection. The client then reads
// one node after the other, from then on without trying again.
func TestGetAllFromOldServer(t *testing.T) {
	p := newFakeServer(t)
	c, _, pc := p.client(p.config(), 1)
	read := func(paths ...string) <-chan []Result {
		results := make(chan []Result, 1)
		go func() { results <- c.GetAll(context.Background(), 0, paths) }()
		return results
	}
	data := func(pc *fakeServerConn, path string) {
		t.Helper()
		xid, body := pc.want(zkproto.OpGetData)
		if got := body.(*zkproto.PathWatchRequest).Path; got != path {
			t.Errorf("the client reads %s, want %s", got, path)
		}
		pc.response(xid, 1, 0, &zkproto.GetDataResponse{Data: []byte("data of " + path)})
	}
	first := read("/a", "/b")
	xid, _ := pc.want(zkproto.OpMultiRead)
	pc.response(xid, 1, zkproto.ErrUnimplemented, nil)
	pc.nc.Close()
	pc = p.accept()
	pc.grant(1)
	data(pc, "/a")
	data(pc, "/b")
	second := read("/c", "/d")
	data(pc, "/c")
	data(pc, "/d")
	if got := fmt.Sprintf("%s", [][]byte{(<-first)[1].Data, (<-second)[0].Data}); got != "[data of /b data of /c]" {
		t.Errorf("got %s", got)
	}
	stop(t, c, pc)
}
