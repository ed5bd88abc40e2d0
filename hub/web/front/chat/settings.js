// Who one is, and what one may change: a name, an account, the forum's password and title. Passwords go from their field to the hub
// and are kept nowhere.
(function (chat) {
  'use strict';

  const { byId, text } = chat;
  const panel = byId('settings');
  const said = byId('settings-said');
  const yourName = byId('your-name');

  const RELOADS_EVERY = 10000; // milliseconds, at most
  const SHORTEST_PASSWORD = 8; // characters, of new ones
  const MADE_UP = /^Anon \S{1,2}$/; // what hubs call those who give no name

  // What the hub says of this session in this forum; `null` as long as it has not.
  let standing = null;
  let called = ''; // the name that was given
  let hasWritten = false; // in this page
  let looks = 0;
  let shownLook = 0; // answers may overtake one another

  // ---------------------------------------------------------------- showing

  /** What hubs call whoever gives no name: by the account, or by how the session's id begins. */
  const madeUpName = () => (MADE_UP.test(standing?.name) ? standing.name : `Anon ${String(chat.session().charCodeAt(2)).slice(-2)}`);

  function showName(name) {
    called = name;
    if (document.activeElement !== yourName) {
      yourName.value = name;
    }
    // The hub decodes this one twice.
    chat.field('your_name').value = name.replace(/%/g, '%25').replace(/\+/g, '%2B');
    showWho();
  }

  function showWho() {
    yourName.placeholder = chat.nameOf({ shown: madeUpName() });
    byId('who').textContent = called || yourName.placeholder;
  }

  /** Shows what holds, unless somebody is changing it. */
  function follow(field, value) {
    if (field.value === field.defaultValue) {
      field.value = value;
    }
    field.defaultValue = value;
  }

  /** The same for what is ticked or not. */
  function followBox(box, isTicked) {
    if (box.checked === box.defaultChecked) {
      box.checked = isTicked;
    }
    box.defaultChecked = isTicked;
  }

  function say(words, isTrouble = false) {
    said.textContent = words;
    said.classList.toggle('refusal', isTrouble);
  }

  /** The password of a new account may be refused for being short, and the hub does not say which it was. */
  function sayWrong(password) {
    say(text([...password].length < SHORTEST_PASSWORD ? 'short-password' : 'wrong-password', SHORTEST_PASSWORD), true);
  }

  function show() {
    showWho();
    const { email = '', owner = false, protected: hasPassword = false, domain = '' } = standing || {};
    const { subscribed = false, may_subscribe: maySubscribe = false, must_confirm: mustConfirm = false } = standing || {};
    const { assisted = false, may_assist: mayAssist = false, read_only: isReadOnly = false } = standing || {};
    const mayWrite = !isReadOnly || owner || subscribed;
    byId('read-only').hidden = mayWrite;
    chat.form.hidden = !mayWrite;
    byId('account').hidden = !standing;
    byId('login-form').hidden = Boolean(email);
    byId('logged-in').hidden = !email;
    byId('account-email').textContent = email;
    byId('account-name').value = email; // for browsers that keep passwords
    // The hub lets only those subscribe of whom it knows that they belong to the forum.
    byId('subscribers').hidden = byId('subscribe').hidden = !(subscribed || maySubscribe || mustConfirm);
    byId('subscribe').textContent = text(subscribed ? 'unsubscribe' : 'subscribe');
    byId('forum-form').hidden = !owner;
    byId('remove-password').hidden = !hasPassword;
    follow(byId('subscriberlimit'), domain);
    follow(byId('setforumtitle'), chat.page.title);
    byId('assist-wish').hidden = !mayAssist;
    followBox(byId('setforumassist'), assisted);
    followBox(byId('setforumreadonly'), isReadOnly);
  }

  function lock(isLocked) {
    document.body.classList.toggle('locked', isLocked);
    if (!isLocked) {
      chat.feed.start();
    }
  }

  // ---------------------------------------------------------------- asking

  async function look() {
    const number = looks += 1;
    const answer = await chat.get('session', chat.whoAndWhere());
    if (!answer.value || typeof answer.value !== 'object' || number < shownLook) {
      return;
    }
    shownLook = number;
    standing = answer.value;
    chat.list.belongsTo(standing.user);
    chat.list.isOwners(standing.owner);
    // With an account one is called the same everywhere. Others still are where this browser has forgotten their name.
    const given = MADE_UP.test(standing.name) ? '' : standing.name;
    if (standing.name && given !== called && (standing.email || !called)) {
      keepName(given);
    }
    show();
    // The page was made for whoever the browser's cookies name, which need not be the one who looks at it, or logs in.
    if (standing.granted && document.body.classList.contains('locked')) {
      lock(false);
    }
    if (standing.protected && !standing.granted) {
      askForPassword();
    }
  }

  /** A page that did not ask for it at first cannot: the page that does is another one. */
  function askForPassword() {
    if (chat.page.isLocked) {
      lock(true);
    } else if (Date.now() - chat.store.getOfForum('reloaded') > RELOADS_EVERY) {
      chat.store.setOfForum('reloaded', Date.now());
      window.location.reload();
    }
  }

  function keepName(name) {
    showName(name);
    chat.setCookie('your_name', name);
    chat.store.set('name', name);
  }

  /** Sends a form of settings. The first word of the answer, or nothing if there was none; then it has been told why. */
  async function save(fields, tell = say) {
    tell(text('saving'));
    const answer = await chat.post('confirm.php', [['email_modified', 'false'], ...fields, ...chat.whoAndWhere()]);
    if (typeof answer.value !== 'string') {
      tell(chat.refusalOf(answer), true);
      return '';
    }
    return answer.value.split(',')[0];
  }

  /** What somebody who is logged in changes. Whether it was. */
  async function change(fields) {
    const code = await save([['email-opt', standing.email], ...fields]);
    const isSaved = code === 'LOGGED_IN';
    if (code) {
      say(text(isSaved ? 'saved' : 'refused'), !isSaved);
      await look();
    }
    return isSaved;
  }

  // ---------------------------------------------------------------- forms

  function onSubmit(id, action) {
    const form = byId(id);
    form?.addEventListener('submit', async (event) => {
      event.preventDefault();
      const button = form.querySelector('[type=submit]');
      button.disabled = true;
      await action(form);
      button.disabled = false;
    });
  }

  onSubmit('name-form', async () => {
    const name = yourName.value.trim();
    if (standing?.email) {
      await change([['your-name-opt', name || madeUpName()]]);
    } else {
      keepName(name); // the hub is told it with the next message
      say(text('saved'));
    }
  });

  onSubmit('login-form', async (form) => {
    const name = called;
    const fields = [['email-opt', form.elements['email-opt'].value.trim()], ['pd', form.elements.pd.value], ['your-name-opt', name]];
    const [address, password] = fields.map(([, value]) => value);
    const code = await save(fields);
    if (code && !['LOGGED_IN', 'NEW_USER'].includes(code)) {
      sayWrong(password);
    } else if (code) {
      form.elements.pd.value = '';
      await look();
      if (name && !called) {
        await change([['your-name-opt', name]]); // the account had none yet
      }
      chat.feed.read();
      say(text(code === 'NEW_USER' ? 'new-account' : 'logged-in', address));
    }
    if (code === 'NEW_USER') {
      offerWayBack(form);
    }
  });

  // The hub says what comes of it: to everybody the same.
  byId('forgot').addEventListener('click', async () => {
    say(text('saving'));
    const address = byId('email-opt').value.trim();
    const answer = await chat.post('clear-pass-phone.php', [['email', address], ['lang', chat.page.language], ...chat.whoAndWhere()]);
    const isTold = typeof answer.value === 'string';
    say(isTold ? answer.value : chat.refusalOf(answer), !isTold);
  });

  /** Who mistyped an address has a new account instead of theirs: the address is there again to be put right. */
  function offerWayBack(form) {
    const button = chat.element('button', 'way-back', text('not-my-address'));
    button.type = 'button';
    button.addEventListener('click', async () => {
      const name = yourName.value.trim();
      if (await logOut()) {
        keepName(name);
        form.elements['email-opt'].select();
      }
    });
    said.append(' ', button);
  }

  onSubmit('password-form', async (form) => {
    const { pd, newpd } = form.elements;
    const code = await save([['email-opt', standing.email], ['pd', pd.value], ['newpd', newpd.value]]);
    if (code) {
      if (code === 'LOGGED_IN') {
        say(text('saved'));
      } else {
        sayWrong(newpd.value);
      }
      form.reset();
    }
  });

  onSubmit('forum-form', async (form) => {
    const { setforumpassword: password, setforumtitle: title, subscriberlimit: domain } = form.elements;
    const fields = [['setforumpassword', password.value]];
    if (title.value !== title.defaultValue) {
      fields.push(['setforumtitle', title.value.trim()]);
    }
    if (domain.value !== domain.defaultValue) {
      // No domain: an empty field says nothing, and hubs of earlier versions take a dash for a name.
      fields.push(['subscriberlimit', domain.value.trim() || '@']);
    }
    for (const { name, checked, defaultChecked } of [form.elements.setforumassist, form.elements.setforumreadonly]) {
      if (checked !== defaultChecked) {
        fields.push([name, checked ? 'on' : 'off']);
      }
    }
    const isSaved = await change(fields);
    if (isSaved) {
      domain.value = domain.defaultValue; // as the hub has understood it
      if (title.value.trim()) {
        chat.showTitle(title.value.trim());
      }
      title.value = title.defaultValue = chat.page.title;
    }
    password.value = '';
  });

  // Stands only in the page of a forum whose password is missing.
  onSubmit('lock', async (form) => {
    const password = form.elements.forumpasscheck;
    const tell = (words) => { byId('lock-said').textContent = words; };
    const code = await save([['forumpasscheck', password.value]], tell);
    if (code) {
      tell(code === 'FORUM_LOGGED_IN' ? '' : text('wrong-password'));
    }
    if (code === 'FORUM_LOGGED_IN') {
      password.value = '';
      lock(false);
      byId('message').focus();
      look();
    } else {
      password.select();
    }
  });

  byId('remove-password').addEventListener('click', () => change([['setforumpassword', '-']]));

  /** Whether one is. */
  async function logOut() {
    const answer = await chat.post('logout.php', chat.whoAndWhere());
    if (answer.status !== 200) {
      say(chat.refusalOf(answer), true);
      return false;
    }
    keepName('');
    chat.list.belongsTo(null);
    await look();
    say(text('logged-out'));
    chat.feed.read();
    return true;
  }

  byId('logout').addEventListener('click', logOut);

  byId('subscribe').addEventListener('click', async () => {
    const verb = standing.subscribed ? 'unsub' : 'sub';
    const answer = await chat.post('confirm.php', [['uid', standing.user], [verb, chat.page.forum], ...chat.whoAndWhere()]);
    if (answer.value === null || answer.value === 'FAILURE') {
      say(answer.value ? text(standing.must_confirm ? 'confirm-first' : 'refused') : chat.refusalOf(answer), true);
      return;
    }
    await look();
    say(text(standing.subscribed ? 'subscribed' : 'unsubscribed'));
  });

  // Its owner comes into a forum without its password, too.
  for (const opener of [byId('settings-open'), byId('lock-log-in')]) {
    opener?.addEventListener('click', () => {
      say('');
      show();
      panel.showModal();
      look();
    });
  }
  byId('settings-close').addEventListener('click', () => panel.close());

  // ---------------------------------------------------------------- for the others

  chat.settings = {
    say,
    change,
    isOwner: () => Boolean(standing && standing.owner),

    /** Who writes for the first time becomes somebody by it, or the owner of a forum that nobody had opened. */
    wrote() {
      if (standing && !(standing.user && hasWritten)) {
        look();
      }
      hasWritten = true;
    },

    async start() {
      showName(yourName.value || chat.store.get('name') || '');
      lock(chat.page.isLocked);
      // A page that has loaded while the forum's peers were away does not know yet whether it has a password.
      chat.connection.onReturn(() => standing || look());
      await look();
    },

    lookAgain: () => look(),
  };
})(window.loopChat);
