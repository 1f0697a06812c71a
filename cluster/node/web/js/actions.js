// The actions of the buttons, with their dialogs and messages.

const MESSAGE_SHOWN_MS = 6000;

// ACTIONS has the handler for each value of a button's attribute data-do. The attribute data-node selects the node.
const ACTIONS = {
	copy: ({ button }) => copyText(button.previousSibling),
	close: () => byId('dialog').close(),
	login: askForLogin,
	logout: logOut,
	transfer: ({ node }) => actOnNode('transfer', node, node.name + ' is the leader now'),
	snapshot: ({ node }) => confirmSnapshot(node),
	remove: ({ node }) => confirmRemoval(node),
};

let messageTimer;

function handleClick(event) {
	const button = event.target.closest('[data-do]');
	if (button) ACTIONS[button.dataset.do]({ button, node: nodeById(button.dataset.node) });
}

function showMessage(text) {
	const message = byId('said');
	message.textContent = text;
	message.hidden = false;

	clearTimeout(messageTimer);
	messageTimer = setTimeout(() => (message.hidden = true), MESSAGE_SHOWN_MS);
}

// copyText avoids navigator.clipboard, which browsers offer only with HTTPS or on localhost.
function copyText(element) {
	getSelection().selectAllChildren(element);
	showMessage(document.execCommand('copy') ? 'Copied' : 'Selected: press Ctrl-C to copy');
}

// openDialog calls onConfirm with the dialog's fields if the user confirms. In a dangerous dialog, Enter cancels.
function openDialog({ title, content, confirmText, isDangerous = false, onConfirm }) {
	const buttons = html(
		'div',
		{ class: 'buttons' },
		html('button', { type: 'button', 'data-do': 'close', autofocus: isDangerous }, 'Cancel'),
		html('button', { class: isDangerous && 'danger' }, confirmText),
	);
	const form = html('form', { method: 'dialog' }, html('h2', {}, title), content, buttons);
	form.addEventListener('submit', () => onConfirm(form.elements));

	const dialog = byId('dialog');
	dialog.addEventListener('close', () => form.remove(), { once: true }); // The form may hold a password.
	dialog.replaceChildren(form);
	dialog.showModal();
}

function askForLogin() {
	const field = (label, attributes) => html('label', {}, label, html('input', attributes));

	openDialog({
		title: 'Log in',
		content: [
			html('p', { class: 'soft' }, 'The console has the permissions of this user.'),
			field('User', { name: 'user', value: 'default', autocomplete: 'username' }),
			field('Password', { name: 'password', type: 'password', autocomplete: 'current-password', autofocus: true }),
		],
		confirmText: 'Log in',
		onConfirm: fields => logIn(fields.user.value, fields.password.value),
	});
}

async function logIn(user, password) {
	const reply = await request('console/login', { user, password }).catch(() => ({ error: 'The node did not answer' }));
	if (reply.error) showMessage(reply.error);
	pollEverything();
}

async function logOut() {
	await request('console/logout', {}).catch(() => {}); // The reloaded page shows whether the session has ended.
	location.reload();
}

function confirmSnapshot(node) {
	openDialog({
		title: `Write a snapshot on ${node.name}?`,
		content: html(
			'p',
			{},
			html('b', {}, `${node.name} then drops its history of earlier writes. `),
			'Without a backup or an archive, foxtail restore needs that history to undo a mistake, such as FLUSHALL. ',
			'Undo the mistake first.',
		),
		confirmText: 'Write snapshot',
		isDangerous: true,
		onConfirm: () => actOnNode('snapshot', node, 'The node writes a snapshot'),
	});
}

function confirmRemoval(node) {
	const downSeconds = node.fields.down_seconds;
	const consequence = html(
		'p',
		{},
		downSeconds && `It has been ${absenceOf(node)} for ${formatDuration(downSeconds)}. `,
		'Its ID is never used again: the machine can come back only as a new node, with an empty directory.',
	);

	const hasFewVoters = node.voter && cluster.nodes.filter(member => member.voter).length <= 3;
	const warning = html(
		'p',
		{},
		html('b', {}, 'Start the new node first. '),
		'Until there are three voters again, the cluster tolerates no failure.',
	);
	const command = html('div', { class: 'command' }, html('code', {}, 'RAFT SERVER REMOVE ' + node.id));

	openDialog({
		title: `Remove ${node.name} permanently?`,
		content: [consequence, hasFewVoters && warning, command],
		confirmText: 'Remove permanently',
		isDangerous: true,
		onConfirm: () => actOnNode('remove', node, 'The node was removed'),
	});
}

async function actOnNode(action, node, successText) {
	const noReply = { error: 'The node did not answer. Check the state before you try again.' };
	const reply = await request('console/' + action, { node: node.id }).catch(() => noReply);
	showMessage(reply.error || successText);
	poll();
}
