// What the jobs have for one object.
import { Failure, get, path, retry } from './api.js';
import { readContent } from './content.js';
import { button } from './dialog.js';
import { h, state } from './dom.js';
import { date, sentence } from './format.js';
import { download, maxContentBytes, present } from './media.js';
import { findings, hasBoxes, withScore } from './predictions.js';

export const jobAddress = (...parts) => `#/jobs/${path(...parts)}`;

const causeOf = (f) => [
	h('p.hint', sentence(`${f.node ? `on ${f.node}, ` : ''}${date(f.time)}`)),
	h('p.cause', f.message),
	f.traceback && h('details', h('summary', 'Traceback'), h('pre.meta', f.traceback)),
];

export const outcomesOf = async (id, key, signal) => {
	const url = `v1/framedbs/${path(id)}/outcomes?key=${path(key)}`;
	return (await retry(() => get(url, { signal }), signal)).outcomes;
};

// showResults fills el. The job `first` leads. overlay is called with the lines of the result whose boxes are chosen,
// without the predictions below the score.
export async function showResults(el, id, o, { first, score, overlay, signal }) {
	const outcomes = await outcomesOf(id, o.key, signal);
	outcomes.sort((a, b) => (b.job === first) - (a.job === first));

	for (const { job, input, result, failure } of outcomes) {
		const title = h('div.line', h('h3', failure ? 'Failure of ' : 'Result of ', h('a', { href: jobAddress(id, job) }, job)));
		const section = h('section.result', title, failure ? causeOf(failure) : !result && h('p.hint', 'There is none yet.'));
		el.append(section);
		if (!result) continue;

		title.append(button('Download', () => download(id, result), { kind: 'quiet', label: `Download the result of ${job}` }));
		try {
			const content = await readContent(id, result, maxContentBytes, signal);

			// The boxes of a later job lie in the pixels of an earlier result.
			if (input.key === o.key && content.lines?.some((line) => hasBoxes(line) || isFoundInFrame(line))) {
				section.append(boxesSwitch(el, withScore(content.lines, score), overlay));
			}
			section.append(await present(id, result, content, signal));
		} catch (e) {
			if (!(e instanceof Failure)) throw e;
			section.append(state('warning', e.message));
		}
	}
}

const isFoundInFrame = (line) => line.predictions.length > 0 && (line.position ?? line.time) !== undefined;

// boxesSwitch turns the boxes of a result on, and those of the other results in el off. The first one begins on.
function boxesSwitch(el, lines, overlay) {
	const checked = !el.querySelector('input');
	const input = h('input', { type: 'checkbox', checked, onchange() {
		for (const other of el.querySelectorAll('input')) other.checked &&= other === input;
		overlay(input.checked ? lines : []);
	} });

	if (checked) overlay(lines);
	return h('label', input, `Show its ${lines.some(hasBoxes) ? 'boxes' : 'results'}: ${findings(lines)}`);
}
