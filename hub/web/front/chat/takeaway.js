// The forum's messages as a file to keep. The hub gives them in parts; the file has them all.
(function (chat) {
  'use strict';

  const button = chat.byId('download');

  // Where a spreadsheet separates by another character than ours, it takes each part of a value for a cell.
  const FORMULA = /((?:^|[,;\t\r\n])[\s"\p{Cc}]*)(?=[=+\-@＝＋－＠])/gu;

  /** One value, as spreadsheets read it, and never a formula. */
  const cell = (value) => `"${String(value).replace(FORMULA, "$1'").replace(/"/g, '""')}"`;

  function rowOf(message) {
    return [message.id, message.timestamp, message.private ? chat.text('private') : '', message.text].map(cell).join(',');
  }

  function keep(rows) {
    const heading = ['heading-number', 'heading-time', 'heading-private', 'heading-text'].map((name) => cell(chat.text(name))).join(',');
    // With the mark by which spreadsheets know the encoding.
    const file = new Blob([`\uFEFF${[heading, ...rows].join('\r\n')}\r\n`], { type: 'text/csv' });
    const link = document.createElement('a');
    link.href = URL.createObjectURL(file);
    link.download = 'messages.csv';
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), 60000);
  }

  async function download() {
    const rows = [];
    for (let from = '0', isMore = true; isMore;) {
      const answer = await chat.get('download.php', [['format', 'json'], ['from_id', from], ...chat.whoAndWhere()]);
      if (!answer.value) {
        chat.settings.say(chat.refusalOf(answer), true);
        return;
      }
      const messages = answer.value.res;
      rows.push(...messages.map(rowOf));
      isMore = answer.value.more && messages.length > 0;
      from = isMore ? messages.at(-1).id : from;
    }
    keep(rows);
    chat.settings.say(chat.text('downloaded', rows.length));
  }

  button.addEventListener('click', async () => {
    button.disabled = true;
    chat.settings.say(chat.text('saving'));
    await download();
    button.disabled = false;
  });
})(window.loopChat);
