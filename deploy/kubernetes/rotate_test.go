package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisacl"
)

// sharing creates the Secret and makes the driver watch it.
func (b *fixture) sharing(data map[string]string) {
	b.t.Helper()
	b.share(data)
	cfg := b.cfg
	cfg.Shared = true
	b.passwords = newPasswords(&cfg)
	if _, err := b.passwords.known(); !errors.Is(err, wire.ErrUnavailable) {
		b.t.Errorf("before the Secret is read: %v", err)
	}
	if err := b.Apply(b.ctx, "alpha", spec(1)); !errors.Is(err, wire.ErrUnavailable) {
		b.t.Errorf("applied before the Secret is read: %v", err)
	}
	ctx, cancel := context.WithCancel(b.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		b.passwords.run(ctx)
	}()
	b.t.Cleanup(func() { cancel(); <-done })
	b.open(1)
}

// open waits until n watches are open, because the fake loses earlier changes.
func (b *fixture) open(n int32) {
	b.t.Helper()
	b.eventually("the watches are open", func() error {
		if got := b.watches.Load(); b.fake != nil && got < n {
			return fmt.Errorf("%d of %d", got, n)
		}
		return nil
	})
}

// share writes the Secret.
func (b *fixture) share(data map[string]string) {
	b.t.Helper()
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: PasswordSecret}, StringData: data, Data: map[string][]byte{}}
	for key, value := range data { // the fake does not move StringData
		secret.Data[key] = []byte(value)
	}
	secrets := b.api.CoreV1().Secrets(b.cfg.Namespace)
	_, err := secrets.Create(b.ctx, secret, metav1.CreateOptions{})
	if err != nil {
		_, err = secrets.Update(b.ctx, secret, metav1.UpdateOptions{})
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// knows waits until the driver accepts exactly these passwords.
func (b *fixture) knows(want ...string) {
	b.t.Helper()
	b.eventually("the passwords are "+strings.Join(want, ", "), func() error {
		p, err := b.passwords.known()
		if got := slices.Concat([]string{p.Deployment}, p.Former, p.App); err == nil && !slices.Equal(got, want) {
			err = errors.New("they are " + strings.Join(got, ", "))
		}
		return err
	})
}

// The former password stays valid while it is in the Secret, and the agent's own until the
// agent restarts.
func TestPasswordIsRotated(t *testing.T) {
	b := newFixture(t)
	b.sharing(map[string]string{PasswordKey: password})
	b.knows(password)
	b.apply("alpha", spec(1))
	b.open(7)
	b.run("alpha", 0)
	b.say("alpha", 0, func(m *seen) { m.redis, m.sentinel, m.claim.Master = active, active, at(0) })
	takes := func(passwords ...string) {
		p := Passwords{Deployment: passwords[0], Former: passwords[1:]}
		b.servers.mu.Lock()
		defer b.servers.mu.Unlock()
		b.servers.takes = p.taken()
	}
	late := func() bool {
		t.Helper()
		d, err := b.Observe(b.ctx, "alpha")
		if err != nil {
			t.Fatal(err)
		}
		return d.FilesLost
	}
	takes(password)
	b.watchedNow("alpha", func(s clusterView) bool { return len(s.pods) == 1 && s.missing == "" })
	if late() {
		t.Error("nothing is to be told")
	}

	b.share(map[string]string{PasswordKey: "new", FormerPasswordKey: password})
	b.knows("new", password, password)
	if !late() {
		t.Error("servers that take the former one alone are in order")
	}
	b.servers.heard()
	b.apply("alpha", spec(1))
	want := []string{"10.0.0.1: unguard", "10.0.0.1:6379: takes 2 passwords", "10.0.0.1:26379: takes 2 passwords"}
	if got := b.servers.heard(); !slices.Equal(got, want) {
		t.Errorf("told %q", got)
	}
	secret, err := b.api.CoreV1().Secrets(b.cfg.Namespace).Get(b.ctx, "alpha-redis", metav1.GetOptions{})
	if err != nil || string(secret.Data[passwordKey]) != "new" || strings.Count(string(secret.Data[redisAuthKey]), "#") != 6 {
		t.Errorf("%v: %s", err, secret.Data[redisAuthKey])
	}
	takes("new", password)
	b.watchedNow("alpha", func(s clusterView) bool { return s.missing == "" })
	if late() {
		t.Error("they were told, and are told again")
	}

	b.share(map[string]string{PasswordKey: "new", AppPasswordKey: "framedb-app app\n"})
	b.knows("new", password, "app")
	if !late() {
		t.Error("the missing application user is not noticed")
	}
	b.share(map[string]string{PasswordKey: "newer", AppPasswordKey: "invalid"})
	b.knows("newer", password, "app")

	b.share(map[string]string{PasswordKey: "n e w"})
	b.share(map[string]string{PasswordKey: "new"})
	b.knows("new", password) // this agent gives it
	b.passwords.own = "new"  // it starts anew
	b.knows("new")
	if !late() {
		t.Error("servers that take the former one as well are in order")
	}
	if err := b.api.CoreV1().Secrets(b.cfg.Namespace).Delete(b.ctx, PasswordSecret, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	b.eventually("it is seen", func() error {
		if get[corev1.Secret](b.passwords.secret, b.cfg.Namespace, PasswordSecret) != nil {
			return errors.New("not yet")
		}
		return nil
	})
	b.knows("new") // a Secret that is gone changes nothing
}

// Existing connections stay open, and new ones need an accepted password.
func TestServersTakeANewPasswordWhileTheyRun(t *testing.T) {
	m := startMember(t, "alpha")
	servers, ctx := realServers{}, context.Background()
	s := spec(1)
	m.seen("redis", servers.redis)
	if err := servers.tell(ctx, m.ip, peer, order{promotes: true}, &s); err != nil {
		t.Fatal(err)
	}
	m.start("sh", m.dir+"/"+startSentinelKey)
	m.seen("sentinel", servers.sentinel)
	old := Passwords{Deployment: password, App: []string{appPassword}}
	both := Passwords{Deployment: "another", Former: []string{password}, App: []string{"app"}}
	now := Passwords{Deployment: "another"}
	for _, port := range []int{redisPort, sentinelPort} {
		takes := func() redisacl.Logins {
			if port == redisPort {
				return m.seen("redis", servers.redis).redisTakes
			}
			return m.seen("sentinel", servers.sentinel).sentinelTakes
		}
		if got := takes(); !slices.Equal(got, old.taken()) {
			t.Fatalf("port %d begins with %q", port, got)
		}
		connected := redis.NewClient(&redis.Options{Addr: m.ip + ":" + strconv.Itoa(port), Password: password, Protocol: 2, PoolSize: 1, MaxRetries: -1, DisableIdentity: true})
		defer connected.Close()
		if err := connected.Ping(ctx).Err(); err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			passwords Passwords
			old       bool
		}{{both, true}, {now, false}} {
			if err := servers.admit(ctx, m.ip, peer, port, step.passwords.taken()); err != nil {
				t.Fatal(err)
			}
			if got := takes(); !slices.Equal(got, step.passwords.taken()) {
				t.Errorf("port %d takes %q", port, got)
			}
			ping := func(ctx context.Context, c *redis.Client) error { return c.Ping(ctx).Err() }
			if err := (realServers{}).ask(ctx, m.ip, port, "", "another", ping); err != nil {
				t.Errorf("port %d, the new one: %v", port, err)
			}
			if err := (realServers{}).ask(ctx, m.ip, port, wire.AppUser, "app", ping); (err == nil) != (step.passwords.App != nil) {
				t.Errorf("port %d, the application user: %v", port, err)
			}
			if err := (realServers{}).ask(ctx, m.ip, port, "", password, ping); (err == nil) != step.old {
				t.Errorf("port %d, the former one: %v", port, err)
			}
		}
		if err := connected.Ping(ctx).Err(); err != nil {
			t.Errorf("port %d, who was connected: %v", port, err)
		}
		if n := connected.PoolStats().Misses; n != 1 {
			t.Errorf("port %d: %d connections were made", port, n)
		}
	}
}
