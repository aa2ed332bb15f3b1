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

// watchSecret creates the Secret and makes the driver watch it.
func (fx *fixture) watchSecret(data map[string]string) {
	fx.t.Helper()
	fx.writeSecret(data)
	cfg := fx.cfg
	cfg.Shared = true
	fx.passwords = newPasswords(&cfg)
	if _, err := fx.passwords.current(); !errors.Is(err, wire.ErrUnavailable) {
		fx.t.Errorf("before the Secret is read: %v", err)
	}
	if err := fx.Apply(fx.ctx, "alpha", spec(1)); !errors.Is(err, wire.ErrUnavailable) {
		fx.t.Errorf("applied before the Secret is read: %v", err)
	}
	ctx, cancel := context.WithCancel(fx.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		fx.passwords.run(ctx)
	}()
	fx.t.Cleanup(func() { cancel(); <-done })
	fx.open(1)
}

// open waits until n watches are open.
func (fx *fixture) open(n int32) {
	fx.t.Helper()
	fx.eventually("the watches are open", func() error {
		if got := fx.watches.Load(); fx.fake != nil && got < n {
			return fmt.Errorf("%d of %d", got, n)
		}
		return nil
	})
}

// writeSecret writes the Secret.
func (fx *fixture) writeSecret(data map[string]string) {
	fx.t.Helper()
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: PasswordSecret}, StringData: data, Data: map[string][]byte{}}
	for key, value := range data { // the fake does not move StringData
		secret.Data[key] = []byte(value)
	}
	secrets := fx.api.CoreV1().Secrets(fx.cfg.Namespace)
	_, err := secrets.Create(fx.ctx, secret, metav1.CreateOptions{})
	if err != nil {
		_, err = secrets.Update(fx.ctx, secret, metav1.UpdateOptions{})
	}
	if err != nil {
		fx.t.Fatal(err)
	}
}

// awaitPasswords waits until the driver accepts exactly these passwords.
func (fx *fixture) awaitPasswords(want ...string) {
	fx.t.Helper()
	fx.eventually("the passwords are "+strings.Join(want, ", "), func() error {
		p, err := fx.passwords.current()
		if got := slices.Concat([]string{p.Deployment}, p.Former, p.App); err == nil && !slices.Equal(got, want) {
			err = errors.New("they are " + strings.Join(got, ", "))
		}
		return err
	})
}

// The former password stays valid while it is in the Secret, and the agent's own until the
// agent restarts.
func TestPasswordIsRotated(t *testing.T) {
	fx := newFixture(t)
	fx.watchSecret(map[string]string{PasswordKey: password})
	fx.awaitPasswords(password)
	fx.apply("alpha", spec(1))
	fx.open(7)
	fx.run("alpha", 0)
	fx.setReplies("alpha", 0, func(m *memberState) { m.redis, m.sentinel, m.claim.Master = serverActive, serverActive, at(0) })
	accepted := func(passwords ...string) {
		p := Passwords{Deployment: passwords[0], Former: passwords[1:]}
		fx.servers.mu.Lock()
		defer fx.servers.mu.Unlock()
		fx.servers.logins = p.acceptedLogins()
	}
	late := func() bool {
		t.Helper()
		d, err := fx.Observe(fx.ctx, "alpha")
		if err != nil {
			t.Fatal(err)
		}
		return d.FilesLost
	}
	accepted(password)
	fx.awaitWatches("alpha", func(s clusterView) bool { return len(s.pods) == 1 && s.missing == "" })
	if late() {
		t.Error("nothing is to be told")
	}

	fx.writeSecret(map[string]string{PasswordKey: "new", FormerPasswordKey: password})
	fx.awaitPasswords("new", password, password)
	if !late() {
		t.Error("servers that take the former one alone are in order")
	}
	fx.servers.takeOrders()
	fx.apply("alpha", spec(1))
	want := []string{"10.0.0.1: unguard", "10.0.0.1:6379: takes 2 passwords", "10.0.0.1:26379: takes 2 passwords"}
	if got := fx.servers.takeOrders(); !slices.Equal(got, want) {
		t.Errorf("told %q", got)
	}
	secret, err := fx.api.CoreV1().Secrets(fx.cfg.Namespace).Get(fx.ctx, "alpha-redis", metav1.GetOptions{})
	if err != nil || string(secret.Data[passwordKey]) != "new" || strings.Count(string(secret.Data[redisAuthKey]), "#") != 6 {
		t.Errorf("%v: %s", err, secret.Data[redisAuthKey])
	}
	accepted("new", password)
	fx.awaitWatches("alpha", func(s clusterView) bool { return s.missing == "" })
	if late() {
		t.Error("they were told, and are told again")
	}

	fx.writeSecret(map[string]string{PasswordKey: "new", AppPasswordKey: "framedb-app app\n"})
	fx.awaitPasswords("new", password, "app")
	if !late() {
		t.Error("the missing application user is not noticed")
	}
	fx.writeSecret(map[string]string{PasswordKey: "newer", AppPasswordKey: "invalid"})
	fx.awaitPasswords("newer", password, "app")

	fx.writeSecret(map[string]string{PasswordKey: "n e w"})
	fx.writeSecret(map[string]string{PasswordKey: "new"})
	fx.awaitPasswords("new", password) // this agent gives it
	fx.passwords.own = "new"           // it starts anew
	fx.awaitPasswords("new")
	if !late() {
		t.Error("servers that take the former one as well are in order")
	}
	if err := fx.api.CoreV1().Secrets(fx.cfg.Namespace).Delete(fx.ctx, PasswordSecret, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	fx.eventually("it is seen", func() error {
		if get[corev1.Secret](fx.passwords.secret, fx.cfg.Namespace, PasswordSecret) != nil {
			return errors.New("not yet")
		}
		return nil
	})
	fx.awaitPasswords("new") // a Secret that is gone changes nothing
}

// Existing connections stay open, and new ones need an accepted password.
func TestRunningServersAcceptNewPassword(t *testing.T) {
	m := startMember(t, "alpha")
	servers, ctx := realServers{}, context.Background()
	s := spec(1)
	m.observe("redis", servers.redis)
	if err := servers.assignRole(ctx, m.ip, peer, order{promotes: true}, &s); err != nil {
		t.Fatal(err)
	}
	m.start("sh", m.dir+"/"+startSentinelKey)
	m.observe("sentinel", servers.sentinel)
	old := Passwords{Deployment: password, App: []string{appPassword}}
	both := Passwords{Deployment: "another", Former: []string{password}, App: []string{"app"}}
	now := Passwords{Deployment: "another"}
	for _, port := range []int{redisPort, sentinelPort} {
		accepted := func() redisacl.Logins {
			if port == redisPort {
				return m.observe("redis", servers.redis).redisLogins
			}
			return m.observe("sentinel", servers.sentinel).sentinelLogins
		}
		if got := accepted(); !slices.Equal(got, old.acceptedLogins()) {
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
			if err := servers.setLogins(ctx, m.ip, peer, port, step.passwords.acceptedLogins()); err != nil {
				t.Fatal(err)
			}
			if got := accepted(); !slices.Equal(got, step.passwords.acceptedLogins()) {
				t.Errorf("port %d takes %q", port, got)
			}
			ping := func(ctx context.Context, c *redis.Client) error { return c.Ping(ctx).Err() }
			if err := (realServers{}).withClient(ctx, m.ip, port, "", "another", ping); err != nil {
				t.Errorf("port %d, the new one: %v", port, err)
			}
			if err := (realServers{}).withClient(ctx, m.ip, port, wire.AppUser, "app", ping); (err == nil) != (step.passwords.App != nil) {
				t.Errorf("port %d, the application user: %v", port, err)
			}
			if err := (realServers{}).withClient(ctx, m.ip, port, "", password, ping); (err == nil) != step.old {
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
