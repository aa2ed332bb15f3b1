package control

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// withdrawTimeout is how long the removal of a token waits for an agent that gossip counts as alive.
const withdrawTimeout = 5 * time.Second

// WithdrawToken returns when each agent that answers refuses a token, whose removal has this index in Raft's log.
// Any other agent learns the removal from the log.
func (s *Service) WithdrawToken(ctx context.Context, name wire.TokenName, index uint64) {
	s.cfg.Tokens.Withdraw(name, index)

	// The token is removed by now, also if its remover has gone.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()

	uri := fmt.Sprintf("/v1/tokens/%s/withdraw?index=%d", url.PathEscape(string(name)), index)
	var calls sync.WaitGroup
	for _, m := range s.cfg.Members() {
		if !m.Alive || m.Name == s.cfg.Node {
			continue
		}

		calls.Go(func() {
			if response, err := s.sendTo(ctx, nil, m.Name, http.MethodPost, uri, nil); err == nil {
				response.Close()
			}
		})
	}
	calls.Wait()
}
