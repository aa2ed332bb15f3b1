// Prompts for an API token if the agent requires one.
import { facts, h, icon } from './dom.js';
import { session, setToken } from './api.js';

export function token(start) {
	const errorText = h('p.trouble', { id: 'trouble', role: 'alert' }, session.refused && [icon('wrong'), session.refused]);
	const input = h('input', { type: 'password', name: 'token', autocomplete: 'current-password', required: true, 'aria-describedby': 'trouble' });
	return h('form.token.panel', { novalidate: true, async onsubmit(e) {
		e.preventDefault();
		const text = input.value.trim().replace(/^https?:\/\/[^#]*#token=/, ''); // framedb open prints an address
		if (!/^[!-~]+$/.test(text)) { // fetch cannot send other characters in a header
			errorText.replaceChildren(icon('wrong'), text ? 'A token has only ASCII characters and no spaces. Paste it without its name and role.' : 'Type or paste a token.');
			input.select();
			return;
		}
		setToken(text);
		await start();
	} },
	h('h1', { tabindex: -1 }, 'This FrameDB asks for a token'),
	h('p', 'Paste the address that ', h('code', 'framedb open'), ' prints, or a token. An admin, or root on the agent’s machine, makes one with ',
		h('code', 'framedb token create NAME --role reader'), '.'),
	h('label.field', h('span', 'Token'), input), errorText, h('button.button.main', 'Continue'),
	facts([['reader', 'views everything'], ['writer', 'also uploads and deletes objects'], ['admin', 'also changes clusters, sources and nodes']]));
}
