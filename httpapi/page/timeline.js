// The timeline of a recorded source: its ranges, and a mark for each result of a stage.
import { chart, flat, h, replaceIfChanged } from './dom.js';
import { get, path } from './api.js';
import { poll, pollNow } from './poll.js';
import { button } from './dialog.js';
import { agentTime, mappingsOf, refresh } from './live.js';
import { byName, count, date } from './format.js';

const spans = { '10 minutes': 600e3, '1 hour': 3600e3, '1 day': 86400e3 };
const units = 1000; // of the chart's width
const snap = 6; // pixels around a mark in which a click means that mark
const lead = 1000; // milliseconds that are played before a mark
const clipLength = 60e3;
const visitPause = 10e3; // milliseconds without a result that end a visit

export const periodQuery = (from, to) => new URLSearchParams({ from: new Date(from).toISOString(), to: new Date(to).toISOString() });

// orNothing turns "not found" into null.
const orNothing = (request) => request.catch((e) => { if (e.status === 404) return null; throw e; });

// orMissing is like orNothing. The agent answers 503 if it has found nothing while an instance is unreachable.
export const orMissing = (request) => orNothing(request).catch((e) => { if (e.status === 503) return { missing: true }; throw e; });

// whatIsMissing says why a timeline may be incomplete, or returns ''.
function whatIsMissing(answers) {
	const unreachable = new Set(answers.flatMap((a) => a?.unreachable ?? []));
	if (unreachable.size) return `${[...unreachable].join(', ')} did not answer, and may hold more.`;
	return answers.some((a) => a?.missing) ? 'A persistent instance did not answer, and may hold more.' : '';
}

const jobsPause = 20000; // milliseconds between two searches for jobs, which list each instance

const limits = (period) => ({ from: Date.parse(period.from), to: Date.parse(period.to) });

// setOptions replaces the options of a <select>, which are [value, text], and keeps its choice if it can.
function setOptions(select, options) {
	const chosen = select.value;
	replaceIfChanged(select, JSON.stringify(options), () => options.map(([value, text]) => h('option', { value, selected: value === chosen }, text)));
}

// resultSources returns the sources that may have results of a camera: first the recorded stages, the last one at the front,
// and then the jobs on its recording.
function resultSources(id, jobs) {
	const { stage, stages = [], results = [] } = mappingsOf(id)[0] ?? {};
	if (stage) return [];

	const recorded = results.toSorted((a, b) => stages.indexOf(b) - stages.indexOf(a));
	return [...new Set([...recorded, ...jobs, ...stages])];
}

// timeline calls play(from, to), in milliseconds, for the place that the user chooses. It is hidden until it has something to show.
export function timeline(id, play) {
	let end = null; // null follows the present
	let shown = { from: 0, to: 1, ranges: [], marks: null, missing: '' };
	let chosen = null; // the time of the last choice

	const span = h('select', { name: 'span', onchange: pollNow }, Object.entries(spans).map(([text, value]) => h('option', { value, selected: text === '1 hour' }, text)));
	const stage = h('select', { name: 'stage', onchange: pollNow });
	const label = h('select', { name: 'label', onchange: draw });
	const [ranges, gaps, marks, cursor] = [h('path.ranges'), h('path.gaps'), h('path.marks'), h('path.cursor')];
	const [axis, summary, answer] = [h('div.axis'), h('p.hint'), h('p.hint', { role: 'status' })];
	const track = chart('track', `0 0 ${units} 40`, ranges, gaps, marks, cursor);

	const x = (t) => (((t - shown.from) / (shown.to - shown.from)) * units).toFixed(1);
	const bars = (periods, top, height) => periods.map((p) => `M${x(p.from)} ${top}h${Math.max(1, x(p.to) - x(p.from))}v${height}H${x(p.from)}z`).join('');
	const labels = () => new Map(Object.entries(shown.marks?.labels ?? {}));
	const times = () => (label.value ? labels().get(label.value) : shown.marks?.all) ?? [];

	// visits returns the first result of each visit. Marks are thinned out, so those of one visit can be two units apart.
	function visits() {
		const pause = Math.max(visitPause, (2 * (shown.to - shown.from)) / units);
		return times().filter((t, i, all) => i === 0 || t - all[i - 1] > pause);
	}

	function draw() {
		// The chosen label stays, also in a period without it.
		const names = [...new Set([...labels().keys(), label.value])].filter(Boolean).sort(byName);
		setOptions(label, [['', 'Any'], ...names.map((name) => [name, name])]);

		ranges.setAttribute('d', bars(shown.ranges, 28, 12));
		gaps.setAttribute('d', bars(shown.marks?.gaps.map(limits) ?? [], 0, 26));
		marks.setAttribute('d', times().map((t) => `M${x(t)} 3v20`).join(''));
		axis.replaceChildren(h('span', date(shown.from)), h('span', date(shown.to)));

		const key = (kind, text) => h('span', h(`i.${kind}`), text);
		summary.replaceChildren(...flat([key('ranges', 'recorded'), shown.marks
			? [key('marks', `${count(shown.marks.results, 'result')} in all`), key('gaps', 'gap in the results')]
			: stage.value && !shown.missing && h('span', 'This stage has no recorded results.'),
		shown.missing && h('span', shown.missing)]));
	}

	// playAt plays within one range, so that a position in the video tells the time.
	function playAt(t, before) {
		chosen = t;
		const range = shown.ranges.find((r) => r.from - lead <= t && t < r.to);
		answer.textContent = range ? '' : `No video ${shown.missing ? 'was found for' : 'is recorded at'} ${date(t)}.`;
		if (range) play(Math.max(range.from, t - before), Math.min(range.to, t + clipLength));
	}

	track.addEventListener('click', (e) => {
		const area = track.getBoundingClientRect();
		const perPixel = (shown.to - shown.from) / area.width;
		const t = shown.from + (e.clientX - area.left) * perPixel;

		const [nearest] = times().toSorted((a, b) => Math.abs(a - t) - Math.abs(b - t));
		if (Math.abs(nearest - t) <= snap * perPixel) playAt(nearest, lead); else playAt(t, 0);
	});

	function playResult(t) {
		if (t) playAt(t, lead); else answer.textContent = 'This period has no further visit.';
	}

	// showUntil moves the period's end. A time near the present follows it again.
	function showUntil(t) {
		end = Math.abs(t - agentTime() * 1000) < span.value / 2 ? null : t;
		pollNow();
	}

	const field = (name, select) => h('label.field', h('span', name), select);
	const filters = h('div.controls', field('Results of', stage), field('Label', label),
		button('Previous result', () => playResult(visits().findLast((t) => t < (chosen ?? Infinity)))),
		button('Next result', () => playResult(visits().find((t) => t > chosen))));
	const el = h('div.timeline', { hidden: true }, track, axis,
		h('div.controls', field('Period', span),
			button('', () => showUntil(shown.from), { sign: 'left', label: 'An earlier period', kind: 'step' }),
			button('', () => showUntil(shown.to + Number(span.value)), { sign: 'right', label: 'A later period', kind: 'step' }), filters),
		summary, answer);

	// The agent reads all results of the period, so the present is loaded again only when it has moved visibly.
	let loaded = '';
	let jobs = { results: [], askedAt: -Infinity };
	poll(5000, async (signal) => {
		await refresh([id], signal);
		if (performance.now() - jobs.askedAt > jobsPause) {
			const found = await orMissing(get(`v1/recordings/${path(id)}/jobs`, { signal }));
			jobs = { results: found?.results ?? [], askedAt: performance.now() };
		}
		setOptions(stage, resultSources(id, jobs.results).map((source) => [source, source.split('.')[0]]));
		filters.hidden = !stage.value;

		const to = end ?? agentTime() * 1000;
		const from = to - span.value;
		const wanted = [end, span.value, stage.value].join();
		if (wanted === loaded && to - shown.to < span.value / 200) return;

		const ask = (source, route) => orMissing(get(`v1/recordings/${path(source)}/${route}?${periodQuery(from, to)}`, { signal }));
		const [found, results] = await Promise.all([ask(id, 'ranges'), stage.value ? ask(stage.value, 'marks') : null]);
		const missing = whatIsMissing([found, results]);
		shown = { from, to, ranges: found?.ranges?.filter((r) => r.kind !== 'results').map(limits) ?? [], marks: results?.missing ? null : results, missing };
		loaded = missing ? '' : wanted;

		if (shown.ranges.length || shown.marks || missing) el.hidden = false;
		draw();
	});

	return { el, showUntil, stage: () => stage.value, point: (t) => cursor.setAttribute('d', t === null ? '' : `M${x(t)} 0v40`) };
}
