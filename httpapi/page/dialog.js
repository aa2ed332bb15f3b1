// Buttons and the confirmation dialog.
import { flat, h, icon, announce, setCommand } from './dom.js';
import { hasRole } from './api.js';

export function button(text, onclick, { kind = '', sign, needs, label, ...attributes } = {}) {
	const forbidden = needs && !hasRole(needs);
	return h('button', { type: 'button', class: `button ${kind}`, onclick, disabled: forbidden, title: forbidden ? `This needs a token with the role ${needs}.` : null, 'aria-label': label, ...attributes }, sign && icon(sign), text);
}

// openDialog opens a confirmation dialog that shows an action and its equivalent command. On confirmation it calls `done` with the
// field values. If that fails, the dialog stays open and shows the error.
export function openDialog({ title, text, fields = [], line, confirm, danger, retype, done, success }) {
	if (document.querySelector('dialog[open] > form')) return; // a double click
	const values = () => Object.fromEntries(new FormData(form));
	const code = h('code');
	const errorText = h('p.trouble', { role: 'alert' });
	const go = h('button', { class: `button ${danger ? 'danger' : 'main'}` }, confirm);
	const check = () => {
		setCommand(code, line(values()));
		go.disabled = form.hasAttribute('aria-busy') || !form.checkValidity() || retype && form.elements.retype.value !== retype;
	};
	const field = ({ name, label, hint, options, ...attributes }) => h('label.field', h('span', label),
		options ? h('select', { name, required: true }, options.map((o) => h('option', o))) : h('input', { name, autocomplete: 'off', spellcheck: 'false', ...attributes }), hint && h('small', hint));
	const form = h('form', { method: 'dialog', oninput: check, async onsubmit(e) {
		e.preventDefault();
		go.disabled = true;
		errorText.replaceChildren();
		form.setAttribute('aria-busy', 'true');
		try {
			await done(values());
			dialog.close();
			announce(success(values()));
		} catch (failure) {
			errorText.replaceChildren(icon('wrong'), failure.message);
			if (!dialog.open) announce(failure.message);
		}
		form.removeAttribute('aria-busy');
		check();
	} },
	h('h2', { id: 'asked' }, title), text && h('p', text),
	h('div.fields', flat([fields.map(field), retype && field({ name: 'retype', label: `Type ${retype} to continue`, required: true })])),
	h('div.same', h('span', 'The same in a shell'), h('div.command', code)), errorText,
	h('div.choice', h('button', { type: 'button', class: 'button', onclick: () => dialog.close() }, 'Cancel'), go));
	const dialog = h('dialog', { 'aria-labelledby': 'asked', onclose() { dialog.remove(); }, onpointerdown(e) { if (e.target === dialog) dialog.close(); } }, form);
	document.body.append(dialog);
	check();
	dialog.showModal();
	(form.querySelector('input, select') ?? (danger ? go.previousSibling : go)).focus();
	form.querySelector('input')?.select(); // typing replaces the suggested value
}
