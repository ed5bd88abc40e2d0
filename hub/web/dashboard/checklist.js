// Decides which steps of the set-up are done. It is pure.

/**
 * The hub cannot know whether the snippet was copied or a test mail was sent, so the browser remembers these.
 * @param {import('./types.js').Summary} summary
 * @param {{ snippet: boolean, mail: boolean }} remembered
 * @param {boolean} hasChosen The operator has chosen whose chats the server hosts.
 * @returns {{ name: string, isDone: boolean }[]}
 */
export function stepsOf({ overview, archive, outbox }, remembered, hasChosen) {
  const steps = [
    { name: 'hosting', isDone: hasChosen },
    { name: 'site', isDone: overview.sites > 0 },
    { name: 'snippet', isDone: overview.sites > 0 && remembered.snippet },
    { name: 'archive', isDone: archive.on },
    { name: 'volunteer', isDone: overview.volunteers > 0 },
  ];
  if (outbox?.sends_mail) steps.push({ name: 'mail', isDone: remembered.mail });
  return steps;
}

/**
 * A server on which nothing has been set up opens on the checklist.
 * @param {import('./types.js').Summary} summary
 */
export function isBrandNew({ overview, archive }) {
  return overview.state !== 'down' && !overview.sites && !overview.volunteers && !archive.on;
}
