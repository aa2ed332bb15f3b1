// The state of the sources: their newest frames and frame rates.
import { get, isNarrow, path } from './api.js';
import { byName } from './format.js';

const historySeconds = 70; // seconds
const rateWindow = 10; // seconds over which a frame rate is taken
const maxPictureRate = 15; // a second
const stageFreshness = 3; // seconds for which a stage's frame stands in for newer ones of its camera

// The agent's clock may differ from the browser's. A fast response gives the offset.
let skew = Infinity;
export const agentTime = () => Date.now() / 1000 - (Number.isFinite(skew) ? skew : 0);

// Source is a mapping of a source, with the samples of its frame count.
class Source {
	samples = []; // { t, n }: the nth frame was stored at t, in seconds of the agent's clock
	stages = []; // the sources of its stages, the last stage last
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
	// A stage may have nothing to forward.
	get silent() { return this.age > 30 && !this.ended && !this.stage; }
	get empty() { return !this.frame; }
	// fps is null until two frames were seen.
	get fps() {
		const last = this.samples.at(-1);
		if (this.age > 30 || this.ended) return 0;
		const from = this.samples.find((s) => s.t >= last?.t - rateWindow);
		return from && last.t - from.t > 0.2 ? (last.n - from.n) / (last.t - from.t) : null;
	}
	// pictureRate is how often a second to ask for the newest picture. It exceeds the frame rate, so that none is skipped.
	get pictureRate() { return this.age > 3 ? 1 : Math.max(1, Math.min(2 * this.fps, maxPictureRate)); }
	// annotated is the source of the last stage that has just forwarded boxes, or else this source.
	get annotated() {
		const stages = this.stages.map((id) => known.get(keyOf({ source_id: id, node_tag: this.node_tag })));
		return stages.findLast((s) => s?.hasBoxes && s.age != null && s.age <= this.age + stageFreshness) ?? this;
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

// cameraOf returns the origin of a stage's source, if the token allows that. Any other source is its own camera.
const cameraOf = (s) => (s.stage && known.get(keyOf({ source_id: s.stage.origin, node_tag: s.node_tag }))) || s;
export const allCameras = () => allSources().filter((s) => cameraOf(s) === s).sort((a, b) => byName(a.source_id, b.source_id));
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
		const rows = await get(`v1/newest?allowed=true&limit=${pageSize}&after=${encodeURIComponent(after)}`, { signal });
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
		applyRows(rows.map((row) => ({ stages: [], results: [], hasBoxes: Boolean(row.meta?.boxes), ...row }))); // refreshAll gets none of these
		const listed = new Set(rows.map(keyOf));
		for (const [key, s] of known) if (batch.includes(s.source_id) && !listed.has(key)) known.delete(key);
	}
}

// refreshWithStages updates the given sources, and those of their stages.
export async function refreshWithStages(list, signal) {
	await refresh([...new Set(list.map((s) => s.source_id))], signal);
	await refresh([...new Set(list.flatMap((s) => s.stages))], signal);
}

// groupsBySource asks for the consumer groups of the given sources and of their stages.
export async function groupsBySource(ids, signal) {
	const by = new Map();
	if (isNarrow()) return by;

	for (let i = 0; i < ids.length; i += 50) {
		const rows = await get(`v1/backlog/sources?${sourceQuery(ids.slice(i, i + 50))}`, { signal });
		const flat = rows.map(({ state, ...group }) => ({ ...state, consumer: null, ...group }));
		for (const [id, groups] of Map.groupBy(flat, (g) => g.source)) by.set(id, groups);
	}
	return by;
}
export const isLagging = (g) => g.behind;

// sourcesBehind returns a test for the cameras on which, or on whose stages, a group is behind.
export async function sourcesBehind(signal) {
	const byCluster = isNarrow() ? {} : await get('v1/backlog/behind', { signal });
	const behind = new Map(Object.entries(byCluster).map(([cluster, ids]) => [cluster, new Set(ids)]));
	const isBehind = (s) => behind.get(s.cluster)?.has(s.source_id);
	const cameras = new Set(allSources().filter(isBehind).map(cameraOf));
	return (s) => isBehind(s) || cameras.has(s);
}
