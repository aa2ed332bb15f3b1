// The store's traffic. Agents and Redis report totals, and their differences give the rates.
import { get } from './api.js';
import { h } from './dom.js';
import { sum } from './format.js';
import { trafficPlots } from './plots.js';
import { poll } from './poll.js';

const maxPoints = 200;
const fields = ['received_bytes', 'sent_bytes', 'requests'];
const byField = (valueOf) => Object.fromEntries(fields.map((field) => [field, valueOf(field)]));

// These outlast the view, so that the charts go on when the user returns.
let points = [];
let previous = new Map(); // the totals and rates of each process
let previousTime = 0;

// A process that is new, as after a restart or a failover, has no rates yet.
function ratesOf(totals, before) {
	if (!before) return byField(() => 0);

	const seconds = (Date.parse(totals.at) - Date.parse(before.at)) / 1000;
	if (seconds <= 0) return before.rates; // the agent has answered from its cache
	return byField((field) => Math.max(0, totals[field] - before[field]) / seconds);
}

function addPoint(allTotals) {
	const current = new Map(allTotals.map((totals) => {
		const process = `${totals.node ?? totals.cluster} ${totals.run}`;
		return [process, { ...totals, rates: ratesOf(totals, previous.get(process)) }];
	}));

	const now = Date.now();
	if (previousTime && now > previousTime) {
		const rates = byField((field) => sum([...current.values()], (totals) => totals.rates[field]));
		points = [...points.slice(-maxPoints), { until: new Date(now).toISOString(), duration_ms: now - previousTime, ...rates }];
	}
	previous = current;
	previousTime = now;
}

// traffic returns an element with charts that follow the traffic while the view is open.
export function traffic() {
	const el = h('div.traffic', { hidden: true }, trafficPlots(points));
	poll(5000, async (signal) => {
		const { totals, uncounted } = await get('v1/traffic', { signal });
		addPoint(totals);
		el.replaceChildren(trafficPlots(points));
		if (uncounted.length) el.append(h('p.hint', `The charts lack the requests to agents that do not answer: ${uncounted.join(', ')}.`));
	});
	return el;
}
