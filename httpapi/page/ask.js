// Buttons and the confirmation dialog.
import { flat, h, icon, say, setCommand } from './dom.js';
import { may } from './api.js';

export function button(text, onclick, { kind = '', sign, needs, label, ...more } = {}) {
	const barred = needs && !may(needs);
	return h('button', { type: 'button', class: `button ${kind}`, onclick, disabled: barred, title: barred ? `This needs a token with the role ${needs}.` : null, 'aria-label': label, ...more }, sign && icon(sign), text);
}

// ask opens a confirmation dialog that shows an action and its equivalent command. On confirmation it calls `done` with the
// field values. If that fails, the dialog stays open and shows the error.
export function ask({ title, text, fields = [], line, confirm, danger, retype, done, success }) {
	if (document.querySelector('dialog[open]')) return; // a double click
	const values = () => Object.fromEntries(new FormData(form));
	const code = h('code');
	const trouble = h('p.trouble', { role: 'alert' });
	const go = h('button', { class: `button ${danger ? 'danger' : 'main'}` }, confirm);
	const check = () => {
		setCommand(code, line(values()));
		go.disabled = form.hasAttribute('aria-busy') || !form.checkValidity() || retype && form.elements.retype.value !== retype;
	};
	const field = ({ name, label, hint, options, ...more }) => h('label.field', h('span', label),
		options ? h('select', { name, required: true }, options.map((o) => h('option', o))) : h('input', { name, autocomplete: 'off', spellcheck: 'false', ...more }), hint && h('small', hint));
	const form = h('form', { method: 'dialog', oninput: check, async onsubmit(e) {
		e.preventDefault();
		go.disabled = true;
		trouble.replaceChildren();
		form.setAttribute('aria-busy', 'true');
		try {
			await done(values());
			dialog.close();
			say(success(values()));
		} catch (failure) {
			trouble.replaceChildren(icon('wrong'), failure.message);
			if (!dialog.open) say(failure.message);
		}
		form.removeAttribute('aria-busy');
		check();
	} },
	h('h2', { id: 'asked' }, title), text && h('p', text),
	h('div.fields', flat([fields.map(field), retype && field({ name: 'retype', label: `Type ${retype} to continue`, required: true })])),
	h('div.same', h('span', 'The same in a shell'), h('div.command', code)), trouble,
	h('div.choice', h('button', { type: 'button', class: 'button', onclick: () => dialog.close() }, 'Cancel'), go));
	const dialog = h('dialog', { 'aria-labelledby': 'asked', onclose() { dialog.remove(); }, onpointerdown(e) { if (e.target === dialog) dialog.close(); } }, form);
	document.body.append(dialog);
	check();
	dialog.showModal();
	(form.querySelector('input, select') ?? (danger ? go.previousSibling : go)).focus();
	form.querySelector('input')?.select(); // typing replaces the suggested value
}
