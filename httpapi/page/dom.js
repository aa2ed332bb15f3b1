// Creates elements. Names, keys and other data are inserted as text, never as markup.
import { addressed } from './api.js';

const svgTags = new Set(['svg', 'path', 'rect', 'line', 'text']);

// h('div.a.b', { attribute: value, onclick: f }, text, element, [more], false)
export function h(tag, props, ...children) {
	if (props?.constructor !== Object) { children.unshift(props); props = {}; }
	const [kind, ...classes] = tag.split('.');
	const el = svgTags.has(kind) ? document.createElementNS('http://www.w3.org/2000/svg', kind) : document.createElement(kind);
	if (classes.length) props = { class: classes.join(' '), ...props };
	for (const [name, value] of Object.entries(props)) {
		if (value == null || value === false) continue;
		if (name.startsWith('on')) el.addEventListener(name.slice(2), value);
		else el.setAttribute(name, value === true ? '' : value);
	}
	el.append(...flat(children));
	return el;
}
export const flat = (children) => [children].flat(9).filter((child) => child != null && child !== false);
export const $ = (id) => document.getElementById(id);
export const setCurrent = (el, isCurrent) => (isCurrent ? el.setAttribute('aria-current', 'true') : el.removeAttribute('aria-current'));

// replaceIfChanged replaces an element's content if it has changed, and keeps the focus on the control with the
// same label. The string `version` identifies the content for that comparison.
const shown = new WeakMap();
export function replaceIfChanged(el, version, make) {
	if (shown.get(el) === version) return;
	shown.set(el, version);
	const label = (x) => x?.getAttribute('aria-label') || x?.textContent;
	const focused = el.contains(document.activeElement) ? label(document.activeElement) : null;
	el.replaceChildren(...flat(make()));
	if (focused) [...el.querySelectorAll('a, button, input, select')].find((x) => label(x) === focused)?.focus({ preventScroll: true });
}

const icons = {
	wrong: 'M5.2 1.8h5.6l3.4 3.4v5.6l-3.4 3.4H5.2l-3.4-3.4V5.2zM8 4.8v3.9M8 11v.3',
	warning: 'M8 2 14.5 13.5h-13zM8 6.3v3.4M8 11.4v.3',
	ok: 'M8 1.8a6.2 6.2 0 1 1 0 12.4A6.2 6.2 0 0 1 8 1.8zM5.3 8.2l1.9 1.9 3.5-4',
	copy: 'M5.5 5.5h8v8h-8zM10.5 5.5v-3h-8v8h3',
	left: 'M10 3 5 8l5 5', right: 'M6 3l5 5-5 5',
	play: 'M5 3.2v9.6L12.8 8z', pause: 'M5.5 3.5v9M10.5 3.5v9',
	folder: 'M1.8 3.5h4l1.5 1.8h6.9v7.5H1.8z', file: 'M3.8 1.8h5.4l3 3v9.4H3.8zM9 2v3h3',
	picture: 'M2 3h12v10H2zM2 11l3.5-3.5 3 3L10.5 8.5 14 12', up: 'M8 11V3M4.5 6.3 8 2.8l3.5 3.5M2.5 13.5h11',
};
export const chart = (kind, box, ...children) => h('svg', { class: kind, viewBox: box, preserveAspectRatio: 'none', 'aria-hidden': 'true' }, ...children);
export const icon = (name) => h('svg', { class: `icon ${name}`, viewBox: '0 0 16 16', 'aria-hidden': 'true' }, h('path', { d: icons[name] }));
export const screenReaderText = (text) => h('span.unseen', text);

// ---- Shared components
export const state = (grade, text) => h('span', { class: `state ${grade}` }, icon(grade), text);
export const head = (title, ...more) => h('div.head', h('h1', { tabindex: -1 }, title), ...more);
export const empty = (title, text, ...commands) => h('section.empty', h('h2', title), h('p', text), commands.map(command));
export const facts = (rows) => h('dl', flat(rows.map((row) => row && [h('dt', row[0]), h('dd', row[1])])));
const words = (text) => flat(text.split(/(?<= )/).map((word) => [word, h('wbr')]));

// setCommand shows a command line in a <code>.
export const setCommand = (code, text) => code.replaceChildren(...words(addressed(text)));

export function command(line) {
	const text = addressed(line);
	const copy = h('button', { type: 'button', class: 'copy', 'aria-label': `Copy the command ${text}`, async onclick() {
		try { await navigator.clipboard.writeText(text); announce('Copied.'); } catch { getSelection().selectAllChildren(copy.previousSibling); announce('Selected. Copy it with Ctrl+C.'); }
	} }, icon('copy'));
	return h('div.command', h('code', words(text)), copy);
}

let announceTimer;
export function announce(text) {
	$('said').textContent = text;
	clearTimeout(announceTimer);
	announceTimer = setTimeout(() => { $('said').textContent = ''; }, 6000);
}

// table takes columns as [heading, class]. On a phone a row becomes a block, whose cells name their column.
export function table(caption, columns, rows) {
	return h('table', h('caption.unseen', caption),
		h('thead', h('tr', columns.map(([name, kind]) => h('th', { scope: 'col', class: kind }, name || screenReaderText('Actions'))))),
		h('tbody', rows.map((cells) => h('tr', cells.map((cell, i) => h(i ? 'td' : 'th', { scope: i ? null : 'row', class: columns[i][1], 'data-name': columns[i][0] }, cell))))));
}
