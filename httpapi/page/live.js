// The state of the sources: their newest frames and frame rates.
import { get, path } from './api.js';

const historySeconds = 70; // seconds
const rateWindow = 10; // seconds over which a frame rate is taken

// The agent's clock may differ from the browser's. A fast response gives the offset.
let skew = Infinity;
export const agentTime = () => Date.now() / 1000 - (Number.isFinite(skew) ? skew : 0);

// Source is a mapping of a source, with the samples of its frame count.
class Source {
	samples = []; // { t, n }: the nth frame was stored at t, in seconds of the agent's clock
	take(row) {
		const now = Date.now() / 1000;
		const stored = row.stored_at && Date.parse(row.stored_at) / 1000;
		if (stored) skew = Math.min(skew, now - stored - row.age_ms / 1000);
		const n = row.frames_total ?? 0;
		if (n < this.samples.at(-1)?.n) this.samples = []; // the count has started again
		if (row.frame && n !== this.samples.at(-1)?.n) this.samples.push({ t: stored || agentTime(), n });
		while (this.samples.length > 2 && this.samples[1].t < agentTime() - historySeconds) this.samples.shift();
		this.first ??= agentTime();
		Object.assign(this, { frame: '', age_ms: null, sizes: {}, format: '', ended: false, meta: undefined, unreachable: '', stage: null }, row, { seen: now });
	}
	// age is the age of the newest frame in seconds, or null if unknown.
	get age() { return this.age_ms == null ? null : this.age_ms / 1000 + Date.now() / 1000 - this.seen; }
	get silent() { return this.age > 30 && !this.ended; }
	get empty() { return !this.frame; }
	// fps is null until two frames were seen.
	get fps() {
		const last = this.samples.at(-1);
		if (this.silent || this.ended) return 0;
		const from = this.samples.find((s) => s.t >= last?.t - rateWindow);
		return from && last.t - from.t > 0.2 ? (last.n - from.n) / (last.t - from.t) : null;
	}
	// numberAt interpolates the frame count at a given time.
	numberAt(t) {
		const after = this.samples.findIndex((s) => s.t >= t);
		if (after === 0) return this.samples[0].n;
		if (after < 0) return this.samples.at(-1)?.n ?? 0;
		const [a, b] = [this.samples[after - 1], this.samples[after]];
		return b.t - a.t > 3 && b.n - a.n <= 1 ? a.n : a.n + ((b.n - a.n) * (t - a.t)) / (b.t - a.t);
	}
	get bytes() { return Object.values(this.sizes).reduce((all, n) => all + n, 0); }
}

const known = new Map(); // by source and node tag
const keyOf = (row) => `${row.source_id} ${row.node_tag}`;
export const allSources = () => [...known.values()];
export const mappingsOf = (id) => allSources().filter((s) => s.source_id === id);
export const sourceAddress = (id, tag) => `#/sources/${tag ? path(id, tag) : path(id)}`;

function applyRows(rows) {
	for (const row of rows) {
		const key = keyOf(row);
		if (!known.has(key)) known.set(key, new Source());
		known.get(key).take(row);
	}
}

// refreshAll asks for all sources, a page at a time.
const pageSize = 1000;
export async function refreshAll(signal) {
	const listed = new Set();
	for (let after = ''; ;) {
		const rows = await get(`v1/newest?limit=${pageSize}&after=${encodeURIComponent(after)}`, { signal });
		applyRows(rows);
		for (const row of rows) listed.add(keyOf(row));
		const last = rows.at(-1)?.source_id;
		if (new Set(rows.map((row) => row.source_id)).size < pageSize) break;
		after = last;
	}
	for (const key of known.keys()) if (!listed.has(key)) known.delete(key);
}

const sourceQuery = (ids) => ids.map((id) => `source=${encodeURIComponent(id)}`).join('&');

// refresh updates the given sources.
export async function refresh(ids, signal) {
	for (let i = 0; i < ids.length; i += 50) {
		const batch = ids.slice(i, i + 50);
		const rows = await get(`v1/newest?${sourceQuery(batch)}`, { signal });
		applyRows(rows);
		const listed = new Set(rows.map(keyOf));
		for (const [key, s] of known) if (batch.includes(s.source_id) && !listed.has(key)) known.delete(key);
	}
}

// groupsBySource asks for the consumer groups of the given sources and of their stages.
export async function groupsBySource(ids, signal) {
	const by = new Map();
	for (let i = 0; i < ids.length; i += 50) {
		const rows = await get(`v1/backlog/sources?${sourceQuery(ids.slice(i, i + 50))}`, { signal });
		const flat = rows.map(({ state, ...group }) => ({ ...state, consumer: null, ...group }));
		for (const [id, groups] of Map.groupBy(flat, (g) => g.source)) by.set(id, groups);
	}
	return by;
}
export const isLagging = (g) => g.behind;

// sourcesBehind returns a test for the sources on which a group is behind.
export async function sourcesBehind(signal) {
	const byCluster = await get('v1/backlog/behind', { signal });
	const behind = new Map(Object.entries(byCluster).map(([cluster, ids]) => [cluster, new Set(ids)]));
	return (s) => behind.get(s.cluster)?.has(s.source_id) ?? false;
}
