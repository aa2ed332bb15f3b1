// The failures of a job, grouped by their causes.
import { addressed } from './api.js';
import { jobArguments } from './directories.js';
import { h } from './dom.js';
import { chooseFailures } from './filter.js';
import { count, number } from './format.js';
import { baseName } from './media.js';

const maxCauses = 1000; // that are told apart
const maxShown = 20;
const maxExamples = 3;

// patternOf returns a failure's message without what differs between objects: their names, addresses and numbers.
// It keeps what may be an HTTP status.
export function patternOf({ key, message }) {
	const name = baseName(key);
	const line = message.split('\n')[0].replaceAll(key.includes('/') ? key : '\0', '…');

	return (name.includes('.') ? line.replaceAll(name, '…') : line).slice(0, 300)
		.replace(/[^\s'"]*…/g, '…')
		.replace(/\b(0x[0-9a-f]+|(?=[a-f]*\d)[0-9a-f]{8,})\b|\d+(\.\d+)?( bytes)?/gi, (found) => (/^[45]\d\d$/.test(found) ? found : '#'));
}

// Causes counts failures, and keeps the first ones of each cause.
export class Causes {
	total = 0;
	byPattern = new Map();

	add(failures) {
		for (const failure of failures) {
			const pattern = patternOf(failure);
			if (!this.byPattern.has(pattern) && this.byPattern.size === maxCauses) continue;

			const cause = this.byPattern.get(pattern) ?? { pattern, failures: 0, examples: [] };
			this.byPattern.set(pattern, cause);
			if (cause.failures++ < maxExamples) cause.examples.push(failure);
			this.total++;
		}
		return this;
	}
}

// failuresOf shows the causes that a search has found, or those of the job's status if that has more. Only the
// status has tracebacks. Those that are open in `shown` stay open.
export function failuresOf(job, searched, linkTo, shown) {
	const listed = new Causes().add(job.failures ?? []);
	const { total, byPattern } = searched.total > listed.total && searched.total <= job.failed ? searched : listed;
	const causes = [...byPattern.values()].sort((a, b) => b.failures - a.failures);
	const opened = new Set([...shown.querySelectorAll('details[open]')].map((d) => d.dataset.pattern));

	const causeOf = ({ pattern, failures, examples }) => {
		const { traceback } = listed.byPattern.get(pattern)?.examples[0] ?? {};
		const showAll = h('button.link', { type: 'button', onclick: () => chooseFailures(true, pattern) }, `show all ${number(failures)}`);

		return h('div.failure', h('b', `${number(failures)} ×`), h('p.cause', { title: examples[0].message }, examples[0].message),
			h('p.examples', examples.map(linkTo), failures > examples.length && showAll),
			traceback && h('details', { 'data-pattern': pattern, open: opened.has(pattern) }, h('summary', 'Traceback'), h('pre.meta', traceback)));
	};

	return h('div.panel.job.part', h('h2', count(job.failed, 'failure'), causes.length > 1 && ` with ${number(causes.length)} causes`),
		h('p.hint', job.failed > total && `These are ${number(total)} of them. `, 'To try them again: ', h('code', addressed(`framedb job retry ${jobArguments(job)}`))),
		causes.slice(0, maxShown).map(causeOf),
		causes.length > maxShown && h('p.hint', `"Only failures" also shows the other ${count(causes.length - maxShown, 'cause')}.`));
}
