// Line charts of recent rates. Hovering shows the value at that time.
import { h } from './dom.js';
import { rate, time } from './format.js';

const windowMS = 15 * 60000; // milliseconds that are shown

export const trafficPlots = (points) => plots('Traffic of the store', points, [
	['Bytes written', 'MB a second', (p) => p.received_bytes / 1e6],
	['Bytes read', 'MB a second', (p) => p.sent_bytes / 1e6],
	['REST and S3 requests', 'a second', (p) => p.requests],
]);

export const framePlots = (points) => plots('Rates of frames', points, [
	['Frames written', 'a second', (p) => p.frames],
	['Frames consumed', 'a second', (p) => p.acknowledged],
	['Bytes of frames', 'MB a second', (p) => p.bytes / 1e6],
]);

const plots = (label, points, charts) => h('section.plots.panel', { 'aria-label': label }, points.length
	? charts.map(([title, unit, valueOf]) => plot(title, unit, points, valueOf))
	: h('p.wait', 'Rates show after ten seconds. They are measured while this page is open.'));

// The axis runs from 0 to a round number. A point covers the time since the previous sample, which may be long.
function plot(title, unit, points, valueOf) {
	const end = Date.parse(points.at(-1).until);
	const first = Date.parse(points[0].until) - points[0].duration_ms;
	const from = Math.max(end - windowMS, first);
	const span = time((end - from) / 1000);
	const steps = points.map((p) => ({ until: Date.parse(p.until), since: Math.max(from, Date.parse(p.until) - p.duration_ms), value: valueOf(p) })).filter((p) => p.until > from);
	const peak = Math.max(...steps.map((p) => p.value));
	const unitOf = 10 ** Math.floor(Math.log10(Math.max(peak, 1)));
	const top = [1, 1.5, 2, 2.5, 3, 4, 5, 6, 8, 10].find((n) => n * unitOf >= peak * 1.02) * unitOf || 10 * unitOf;
	const x = (t) => (((t - from) / (end - from)) * 900).toFixed(1);
	const y = (v) => (40 - (v / top) * 40).toFixed(1);
	const d = steps.map((p, i) => `${i ? 'L' : 'M'}${x(p.since)} ${y(p.value)}L${x(p.until)} ${y(p.value)}`).join('');
	const value = h('b');
	const timeLabel = h('span');
	const cursor = h('line.cursor', { y2: 40 });
	const showValue = (p, at) => {
		value.textContent = rate(p.value);
		timeLabel.textContent = at ? `${time((end - at) / 1000)} ago` : span;
		for (const name of ['x1', 'x2']) cursor.setAttribute(name, at ? x(at) : -9);
	};
	showValue(steps.at(-1));
	return h('figure.plot',
		h('figcaption', title, h('span', value, ` ${unit}`)),
		h('svg', { viewBox: '0 0 900 40', preserveAspectRatio: 'none', role: 'img', 'aria-label': `Between ${rate(Math.min(...steps.map((p) => p.value)))} and ${rate(peak)} ${unit} in the last ${span}`,
			onpointermove(e) {
				const box = e.currentTarget.getBoundingClientRect();
				const at = from + ((e.clientX - box.left) / box.width) * (end - from);
				const p = steps.find((s) => s.until >= at && s.since <= at);
				if (p) showValue(p, at); else showValue(steps.at(-1));
			}, onpointerleave() { showValue(steps.at(-1)); } },
		h('path.area', { d: `${d}V40H${x(steps[0].since)}Z` }), h('path.stroke', { d }), cursor),
		h('div.axis', { 'aria-hidden': 'true' }, timeLabel, h('span', `0 to ${top.toLocaleString('en', { maximumSignificantDigits: 2 })}`), h('span', 'now')));
}
