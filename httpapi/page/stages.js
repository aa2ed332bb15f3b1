// The way of a source's frames through its stages.
import { facts, h, state } from './dom.js';
import { sourceAddress } from './live.js';
import { groupsOf } from './sources.js';
import { milliseconds, number, rate } from './format.js';

// chainOf returns the stages behind an origin, each followed by those that read what it forwards.
export function chainOf(s) {
	const [origin, seen] = [s.stage?.origin ?? s.source_id, new Set()];
	const behind = (source) => (seen.has(source) ? [] : (seen.add(source), groupsOf({ source_id: source, cluster: s.cluster })))
		.flatMap((g) => (g.forward ? [{ ...g, to: `${g.group}.${origin}` }, ...behind(`${g.group}.${origin}`)] : []));
	return behind(origin);
}

// timeFacts gives the medians and P99s of a group's last minute.
export const timeFacts = ({ last_minute: t }) => (t ? [
	['a frame (P99)', `${milliseconds(t.median_ms)} (${milliseconds(t.p99_ms)})`], ['age then (P99)', `${milliseconds(t.age_median_ms)} (${milliseconds(t.age_p99_ms)})`],
] : []);

// stages shows the chain that a source belongs to, and marks the stage that takes longest for a frame.
export function stages(s) {
	const chain = chainOf(s);
	const median = (g) => g.last_minute?.median_ms ?? 0;
	const slowest = chain.length > 1 && chain.reduce((a, b) => (median(b) > median(a) ? b : a));
	const link = (source, text = source) => h('a', { href: sourceAddress(source, s.node_tag), 'aria-current': source === s.source_id && 'page' }, text);
	return [
		(s.stage || chain.length > 0) && h('div.line.stages', h('h2', 'Stages'), s.stage && h('span.origin', 'from ', link(s.stage.origin))),
		chain.length > 0 && h('ul.panel.groups.chain', chain.map((g) => h('li',
			h('div.line', h('b', link(g.to, g.group)), !g.consumer ? state('warning', 'no consumer') : g === slowest && median(g) > 0 && state('warning', 'slowest')),
			h('p', `reads ${g.source}`),
			facts([['fps', g.last_minute ? rate(g.last_minute.fps) : '–'], ['a frame', g.last_minute ? milliseconds(median(g)) : '–'], ['waiting', number(g.waiting)], ['dropped', number(g.dropped)]])))),
	];
}
