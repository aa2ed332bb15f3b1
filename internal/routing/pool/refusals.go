package pool

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/wire"
)

// refusalWindow is how long Refusing lists an instance.
const refusalWindow = 5 * time.Minute

// Refusing returns the persistent instances on which a call has failed in the last five minutes
// because the database had too many connections.
func (p *Pool) Refusing() []wire.FrameDBID {
	p.mu.Lock()
	defer p.mu.Unlock()

	maps.DeleteFunc(p.refused, func(_ wire.FrameDBID, at time.Time) bool { return time.Since(at) > refusalWindow })
	return slices.Sorted(maps.Keys(p.refused))
}

// noteRefusal records err for Refusing, if it is of that kind.
func (p *Pool) noteRefusal(id wire.FrameDBID, err error) {
	var refusal *mysql.MySQLError
	if !errors.As(err, &refusal) {
		return
	}

	switch refusal.Number {
	case 1040, 1203, 1226, 1461: // connections of the server, of all users, of this user; their statements
		p.mu.Lock()
		defer p.mu.Unlock()
		p.refused[id] = time.Now()
	}
}
