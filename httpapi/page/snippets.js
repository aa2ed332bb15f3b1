// Lines to copy, which write and read an object by an instance's ID. They never contain a token or a password.
import { address, objectPath, session } from './api.js';
import { command, h } from './dom.js';
import { shell } from './format.js';
import { section } from './parts.js';

// A JSON string is also a string of Go and of Python.
const literal = JSON.stringify;

// agentURL leaves out a user and a password that the page's address may have for a proxy.
function agentURL() {
	const { origin, pathname } = address('.');
	return origin + pathname.slice(0, -1);
}

function curl(id) {
	const program = `curl -fsS${session.tokens ? ' -H "Authorization: Bearer $(cat "$FRAMEDB_TOKEN_FILE")"' : ''}`;
	const url = shell(`${agentURL()}/${objectPath(id, 'hello.txt')}`);
	return [`echo hello | ${program} -T - ${url}`, `${program} ${url}`];
}

const python = (id) => [
	'import framedb',
	`store = framedb.connect(${session.personal ? '' : literal(agentURL())}).objects(${literal(id)})`,
	'store.put("hello.txt", b"hello")',
	'print(store.get("hello.txt"))',
];

const go = (id) => [
	`c, err := client.New(client.Config{${session.personal ? '' : `Addrs: []string{${literal(agentURL())}}`}})`,
	`store, err := c.Objects(ctx, ${literal(id)})`,
	'_, err = store.Put(ctx, "hello.txt", strings.NewReader("hello"), objects.PutOptions{})',
	'reader, err := store.Get(ctx, "hello.txt", objects.GetOptions{})',
];

export function snippets(id) {
	const example = (language, lines) => [h('b', language), command(lines.join('\n'))];
	const needs = session.personal ? 'Set FRAMEDB_ADDR=personal.' : [
		session.tokens && 'FRAMEDB_TOKEN_FILE names a file with your token. ',
		'A client that connects to Redis or a database directly needs FRAMEDB_PASSWORD_FILE.',
	];
	return section('Write and read by ID', h('div.panel.pad.snippets',
		!session.personal && example('curl', curl(id)), example('Python', python(id)), example('Go', go(id)), h('small', needs)));
}
