package activity

import "testing"

func TestLagComparesAReplicaWithItsOwnMaster(t *testing.T) {
	const unknown = -1
	const master = "\nrole:master\r\nmaster_replid:a\r\nmaster_repl_offset:100\r\n"
	for info, want := range map[string]int64{
		"\nrole:slave\r\nmaster_replid:a\r\nslave_repl_offset:60\r\n":  40,
		"\nrole:slave\r\nmaster_replid:a\r\nslave_repl_offset:120\r\n": 0,
		"\nrole:slave\r\nmaster_replid:b\r\nslave_repl_offset:60\r\n":  unknown,
		master: unknown,
		"":     unknown,
	} {
		got := int64(unknown)
		if lag := lagOf(info, []string{info, master}); lag != nil {
			got = *lag
		}
		if got != want {
			t.Errorf("%q: got a lag of %d, want %d", info, got, want)
		}
	}
}

func TestTrafficOfAMasterOmitsReplication(t *testing.T) {
	const info = "\nrun_id:a\r\ntotal_net_input_bytes:100\r\ntotal_net_output_bytes:500\r\n" +
		"total_net_repl_input_bytes:30\r\ntotal_net_repl_output_bytes:200\r\n"
	if got := trafficOf("alpha", info); got.Run != "a" || got.Received != 70 || got.Sent != 300 {
		t.Errorf("got %+v, want the run a with 70 bytes received and 300 sent", got)
	}
}
