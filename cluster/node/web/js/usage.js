// The tables of the usage by database and by user.

const USER_ROWS_MAX = 20;

const usageSections = () => details.usage && [databasesSection(details.usage), usersSection(details.usage)];

// ratesOf returns a function that gives the growth per second of a counter of a database or a user, or null if the
// growth is unknown. list is 'databases' or 'users', and key names the property that identifies an item.
function ratesOf(list, key) {
	const [earlier, later] = [earlierDetails.usage, details.usage];
	// If other nodes are counted now, the difference of the sums includes the whole history of a node.
	const gapsOf = usage => usage.uncountedText + usage.uncountedShardsText + usage.hasTooManyUsers;
	const seconds = (details.time - earlierDetails.time) / 1000;
	const isComparable =
		earlier && seconds > 0 && gapsOf(earlier) === gapsOf(later) && later.historySeconds >= earlier.historySeconds;
	if (!isComparable) return () => null;

	const earlierItems = new Map((earlier[list] ?? []).map(item => [item[key], item]));
	return (item, counter) => {
		const growth = item[counter] - (earlierItems.get(item[key])?.[counter] ?? 0);
		return growth < 0 ? null : growth / seconds;
	};
}

function databasesSection({ databases, uncountedText, uncountedShardsText }) {
	const rateOf = ratesOf('databases', 'db');
	const nameOf = ({ db, full }) => ['db' + db, full && [' ', html('span', { class: 'bad' }, 'full')]];
	const hitsOf = ({ hits, misses }) => (hits + misses ? Math.floor((100 * hits) / (hits + misses)) + ' %' : NO_VALUE);

	return tableSection({
		id: 'databases',
		columns: [
			{ heading: 'Databases', classes: 'left', cellOf: nameOf },
			{ heading: 'Data', cellOf: db => formatBytes(db.bytes) },
			{ heading: 'Limit', cellOf: db => (db.maxmemoryBytes ? formatBytes(db.maxmemoryBytes) : NO_VALUE) },
			{ heading: 'Policy', classes: 'left wide', cellOf: db => db.policy },
			{ heading: 'Hits', cellOf: hitsOf },
			{ heading: 'Evicted/s', classes: 'wide', cellOf: db => formatFigure(rateOf(db, 'evicted')) },
		],
		items: databases ?? [],
		emptyText: 'No database is in use.',
		gap: uncountedShardsText || uncountedText,
	});
}

function usersSection({ users, passwordsTexts, hasTooManyUsers, uncountedText, historyText }) {
	if (hasTooManyUsers) {
		const emptyText = 'There are too many users to list them here. See foxtail status --usage.';
		return tableSection({ id: 'users', columns: [{ heading: 'Users' }], items: [], emptyText });
	}

	const rateOf = ratesOf('users', 'name');
	const bytesOf = counter => user => {
		const rate = rateOf(user, counter);
		return rate === null ? NO_VALUE : formatBytes(Math.round(rate));
	};
	const all = (users ?? []).map((user, i) => ({ ...user, passwordsText: passwordsTexts[i] }));
	all.sort((a, b) => rateOf(b, 'commands') - rateOf(a, 'commands') || b.connections - a.connections);
	const omitted = all.length - USER_ROWS_MAX;
	const omission = omitted > 0 && `${formatCount(omitted)} more not shown. See foxtail status --usage. `;

	return tableSection({
		id: 'users',
		columns: [
			{ heading: 'Users', classes: 'left', cellOf: user => user.name },
			{ heading: 'Clients', cellOf: user => formatCount(user.connections) },
			{ heading: 'Req/s', cellOf: user => formatFigure(rateOf(user, 'commands')) },
			{ heading: 'In/s', classes: 'wide', cellOf: bytesOf('bytesIn') },
			{ heading: 'Out/s', classes: 'wide', cellOf: bytesOf('bytesOut') },
			{ heading: 'Passwords', classes: 'left', cellOf: user => user.passwordsText || NO_VALUE },
		],
		items: all.slice(0, USER_ROWS_MAX),
		emptyText: 'No user has logged in.',
		gap: uncountedText,
		footer: html('p', { class: 'soft' }, omission, historyText),
	});
}
