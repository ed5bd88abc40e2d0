// Direct messages: says who one is, shows who is there, sends and shows messages. The history is this page's own; hubs keep none.
//
// Speaks Socket.IO by itself, over a WebSocket: what is needed of it is a few packets. Names and texts are shown as text only. The hub tells
// the list of users once, and then who comes and goes.
(function () {
  'use strict';

  // Milliseconds, unless said otherwise.
  var RETRY_FIRST = 500;
  var RETRY_MOST = 5000;
  var HISTORY_MAX = 500; // messages

  var byId = function (id) { return document.getElementById(id); };
  var nameField = byId('name'), hubField = byId('hub'), connectButton = byId('connect');
  var refusalLine = byId('refusal'), scroller = byId('scroller');
  var statusLine = byId('connection'), userList = byId('users'), history = byId('history');
  var toField = byId('to'), textField = byId('text'), sendButton = byId('send');

  var socket = null; // while one is wanted
  var users = [];
  var retryIn = RETRY_FIRST;
  var retryTimer = 0;
  var PAGE = Math.random().toString(36).slice(2); // tells this page's messages from those of its user's other clients
  var lastCallback = 0;
  var receipts = new Map(); // the line below each message whose outcome is awaited, by its `ref`

  function say(text, connected) {
    statusLine.textContent = text;
    statusLine.dataset.state = connected ? 'connected' : '';
    connectButton.classList.toggle('leaves', Boolean(socket));
    sendButton.disabled = !connected;
    connectButton.textContent = socket ? 'Disconnect' : 'Connect';
    nameField.disabled = hubField.disabled = Boolean(socket);
  }

  function address() {
    return hubField.value.replace(/^http/, 'ws') + '/socket.io/?EIO=4&transport=websocket';
  }

  function emit(event, argument, callback) {
    socket.send('42' + (callback || '') + JSON.stringify([event, argument]));
  }

  function open() {
    var mine = new WebSocket(address());
    socket = mine;
    say('Connecting…', false);
    mine.onmessage = function (message) { hear(String(message.data)); };
    mine.onclose = function () {
      if (socket !== mine) {
        return;
      }
      forgetAll();
      say('Cannot connect; trying again…', false);
      retryTimer = setTimeout(open, retryIn * (0.5 + Math.random())); // not all pages at once
      retryIn = Math.min(retryIn * 2, RETRY_MOST);
    };
  }

  function close() {
    var closing = socket;
    socket = null;
    clearTimeout(retryTimer);
    closing.close();
    forgetAll();
    say('Not connected', false);
  }

  function forgetAll() {
    showUsers([]);
    receipts.forEach(function (_, ref) { showOutcome(ref, { delivered: null, message: 'the connection has ended' }); });
  }

  function hear(packet) {
    if (packet[0] === '0') {
      socket.send('40');
    } else if (packet === '2') {
      socket.send('3');
    } else if (packet.slice(0, 2) === '40') {
      retryIn = RETRY_FIRST;
      emit('follow_users');
      emit('identify', nameField.value);
      say('Connected', true);
    } else if (packet.slice(0, 2) === '44') {
      close();
      refusalLine.textContent = JSON.parse(packet.slice(2)).message;
    } else if (packet.slice(0, 2) === '43') {
      showOutcome(PAGE + parseInt(packet.slice(2), 10), JSON.parse(packet.slice(packet.indexOf('[')))[0]);
    } else if (packet.slice(0, 2) === '42') {
      var event = JSON.parse(packet.slice(2));
      if (event[0] === 'users') {
        showUsers(event[1].list);
      } else if (event[0] === 'users_changed') {
        var changed = event[1].came.concat(event[1].went);
        var others = users.filter(function (user) { return changed.indexOf(user) < 0; });
        showUsers(others.concat(event[1].came).sort());
      } else if (event[0] === 'im') {
        showMessage(event[1]);
      } else if (event[0] === 'error') {
        refusalLine.textContent = 'Refused: ' + event[1].message;
      }
    }
  }

  function element(kind, text, className) {
    var made = document.createElement(kind);
    made.textContent = text;
    made.className = className || '';
    return made;
  }

  function avatar(name) {
    var letters = Array.from(String(name)), made = element('span', '', 'avatar');
    made.dataset.initials = letters[0].toUpperCase();
    made.setAttribute('aria-hidden', 'true');
    made.style.setProperty('--hue', letters.reduce(function (hue, letter) { return (hue * 31 + letter.codePointAt(0)) % 360; }, 0));
    return made;
  }

  function showUsers(now) {
    users = now;
    userList.textContent = '';
    users.forEach(function (user) {
      var item = document.createElement('li');
      var button = element('button', user === nameField.value ? user + ' (you)' : user);
      button.prepend(avatar(user));
      button.type = 'button';
      button.setAttribute('aria-pressed', String(user === toField.value));
      button.addEventListener('click', function () {
        toField.value = user;
        showUsers(users);
        textField.focus();
      });
      item.appendChild(button);
      userList.appendChild(item);
    });
    // As on the original page, whom one writes to is at first the one whom one is not.
    var other = users.filter(function (user) { return user !== nameField.value; })[0];
    if (!toField.value && other) {
      toField.value = other;
      showUsers(users);
    }
  }

  function showMessage(message) {
    var item = element('li', '', 'message'), by = element('div', '', 'by');
    var time = new Date().toLocaleTimeString([], { hour: 'numeric', minute: '2-digit' });
    by.append(element('b', message.from), element('span', 'to ' + message.to), element('time', time));
    item.append(avatar(message.from), by, element('div', message.text, 'words'), receipts.get(message.ref) || '');
    history.appendChild(item);
    if (history.childElementCount > HISTORY_MAX) {
      history.firstElementChild.remove();
    }
    scroller.scrollTop = scroller.scrollHeight;
  }

  function showOutcome(ref, outcome) {
    var line = receipts.get(ref);
    receipts.delete(ref);
    line.textContent = outcome.delivered ? 'Delivered' : (outcome.delivered === false ? 'Not delivered: ' : 'Not confirmed: ') + outcome.message;
    line.classList.toggle('refusal', !outcome.delivered);
    // A message that the hub has not echoed is not in the list.
    if (!outcome.delivered && !line.isConnected) {
      refusalLine.textContent = line.textContent;
      textField.value = textField.value || line.dataset.text;
    }
  }

  byId('connect-form').addEventListener('submit', function (event) {
    event.preventDefault();
    if (socket) {
      close();
    } else {
      retryIn = RETRY_FIRST;
      refusalLine.textContent = '';
      open();
    }
  });

  toField.addEventListener('input', function () {
    if (toField.value) {
      showUsers(users);
    }
  });

  byId('send-form').addEventListener('submit', function (event) {
    event.preventDefault();
    lastCallback += 1;
    var ref = PAGE + lastCallback;
    receipts.set(ref, element('div', 'Sending…', 'meta'));
    receipts.get(ref).dataset.text = textField.value;
    emit('im', { from: nameField.value, to: toField.value, text: textField.value, forwarded: false, ref: ref }, lastCallback);
    refusalLine.textContent = '';
    textField.value = '';
    textField.focus();
  });

  // What `multi.html` fills in: realtime.html?name=Anna&hub=2
  var given = new URLSearchParams(location.search);
  hubField.selectedIndex = Math.max(0, Math.min(Number(given.get('hub')) || 1, hubField.options.length) - 1);
  // Only a click connects: otherwise a link would show a stranger's words under this server's name.
  nameField.value = given.get('name') || nameField.value;
  say('Not connected', false);
})();
