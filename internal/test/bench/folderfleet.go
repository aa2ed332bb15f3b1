package main

import "github.com/framedb/framedb/client/wire"

// measureRemoteFolders measures the calls of the group folders, and gets, on a node that does not have the bucket.
func measureRemoteFolders(b *bench) {
	if !hasFolderPeer() {
		return
	}

	f := b.startFleetAgents(b.enableS3)
	must(f.agent.api.CreateBucket(b.ctx, wire.CreateBucket{Name: s3Bucket, NodeTag: fleetTag, Node: f.nodes[0].name}, timeout))
	ours, peer := f.folderSystemOn(f.nodes[1].agent, "another node"), b.startMinIO()

	inGo := b.withTouchedMemory(b.goWay(ours.name, ours.agent, s3Bucket, ours.pids))
	byKey := costComparison{ours: []*objectWay{inGo}, peer: b.withTouchedMemory(peer.s3Way())}
	b.compareCosts(byKey, putsAndGets(1, 100<<10, segmentSize)...)
	b.newFolderComparison(peer, ours).compareCalls()
}

// measureCopiedFolders measures the calls of the group folders on three copies, against MinIO on three nodes.
func measureCopiedFolders(b *bench) {
	if !hasFolderPeer() {
		return
	}

	f := b.startFleetAgents(b.enableS3)
	ours := f.folderSystemOn(f.createCopies(), "three copies")
	b.newFolderComparison(b.startMinIOCluster(), ours).compareCalls()
}

// folderSystemOn returns the fleet's bucket as the clients of one agent see it. All agents and databases count.
func (f *fleet) folderSystemOn(a *agent, name string) *folderSystem {
	s := f.newS3System(name, a.s3Addr, s3Bucket, a.dir, f.storePIDs()...)
	s.agent = a
	return &folderSystem{s3System: s, store: must(a.api.Objects(f.ctx, s3Bucket))}
}
