// How many objects of a job have each label, and the controls that choose a label and a score.
import { h, replaceIfChanged } from './dom.js';
import { chooseLabel, chooseScore, filter } from './filter.js';
import { byName, number, sum } from './format.js';
import { fold } from './predictions.js';

const maxCounted = 5000; // labels; a model that writes captions has one for each object
const maxButtons = 16;
const maxSuggested = 200;

// LabelCounts adds up the steps of a search. It keeps the objects by their best score, so the slider needs no request.
export class LabelCounts {
	#byLabel = new Map();
	hasScores = false;

	add(labels = []) {
		for (const { label, unscored = 0, scores = {} } of labels) {
			if (!this.#byLabel.has(fold(label)) && this.#byLabel.size === maxCounted) continue;

			const entry = this.#byLabel.get(fold(label)) ?? { label, total: 0, scores: {} };
			this.#byLabel.set(fold(label), entry);
			entry.total += unscored + sum(Object.values(scores), (n) => n);
			for (const [hundredths, n] of Object.entries(scores)) entry.scores[hundredths] = (entry.scores[hundredths] ?? 0) + n;
			this.hasScores ||= Object.keys(scores).length > 0;
		}
	}

	// at returns each `label` with its number of `objects` at a score, the most frequent first.
	at(score) {
		const below = ({ scores }) => sum(Object.entries(scores), ([hundredths, n]) => (hundredths / 100 < score ? n : 0));
		return [...this.#byLabel.values()].map((entry) => ({ label: entry.label, objects: entry.total - below(entry) }))
			.sort((a, b) => b.objects - a.objects || byName(a.label, b.label));
	}
}

// labelControls returns the elements. draw takes the present counts, and follow shows the filter of the address.
export function labelControls() {
	let counts = new LabelCounts();
	const [buttons, suggestions, shownScore] = [h('div.labels', { role: 'group', 'aria-label': 'Labels' }), h('datalist', { id: 'labels' }), h('output')];
	const field = h('input', {
		id: 'filter', name: 'label', type: 'search', list: 'labels', placeholder: 'Label', 'aria-label': 'Label', autocomplete: 'off',
		oninput: () => field.value || chooseLabel(''), // the field's own button clears it without a change event
		onchange: () => chooseLabel(field.value),
	});
	const slider = h('input', { name: 'score', type: 'range', min: 0, max: 1, step: 0.01, oninput: () => draw(), onchange: () => chooseScore(slider.valueAsNumber) });
	const score = h('label.score', 'Lowest score', slider, shownScore);

	const isChosen = (label) => fold(label) === fold(filter().label);
	const buttonOf = ({ label, objects }) => h('button.chip', {
		type: 'button', title: label, 'aria-pressed': String(isChosen(label)), onclick: () => chooseLabel(isChosen(label) ? '' : label),
	}, h('span', label), ' ', h('b', number(objects)));

	function draw(latest = counts) {
		counts = latest;
		const all = counts.at(slider.valueAsNumber).filter(({ label, objects }) => objects > 0 || isChosen(label));
		const shown = all.filter(({ label }, i) => i < maxButtons || isChosen(label));
		const suggested = all.slice(0, maxSuggested).map(({ label }) => label);

		replaceIfChanged(buttons, JSON.stringify([shown, all.length, filter().label]), () => [
			shown.map(buttonOf),
			all.length > shown.length && h('button.link', { type: 'button', onclick: () => field.focus() }, `${number(all.length - shown.length)} more`),
		]);
		replaceIfChanged(suggestions, JSON.stringify(suggested), () => suggested.map((value) => h('option', { value })));
		shownScore.textContent = number(slider.valueAsNumber, 2);
		score.hidden = !counts.hasScores && !filter().score;
	}

	function follow() {
		field.value = filter().label;
		slider.value = filter().score;
		draw();
	}
	return { buttons, tools: [score, field, suggestions], draw, follow };
}
