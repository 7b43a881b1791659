// HTTP, HTTPS and SMTP servers on the loopback address, for Receiver.pm.
//
// Usage: node Receiver.cjs DIRECTORY
//
// It reads DIRECTORY/options and writes its ports to DIRECTORY/ports.  A receiver's name is the path of a request, or
// the local part of an e-mail's first recipient.  DIRECTORY/NAME.behavior says how to answer, and each message is
// appended to DIRECTORY/NAME.log as a line of JSON before it is answered.  It ends when its standard input is closed.
//
// Some names stand for other answers: to-NAME for that to RCPT TO, "login" for that to AUTH, "methods" for the methods
// that AUTH offers, and "proxy" for the answer to CONNECT.

'use strict';

const fs = require('node:fs');
const http = require('node:http');
const https = require('node:https');
const net = require('node:net');
const tls = require('node:tls');
const { Webhook } = require('standardwebhooks');

const directory = process.argv[2];
const options = JSON.parse(fs.readFileSync(`${directory}/options`, 'utf8'));
const identity = options.pem && { key: fs.readFileSync(options.pem), cert: fs.readFileSync(options.pem) };
const verifiers = options.secrets.map((secret) => new Webhook(secret));
const counts = new Map();

// "answers" is a list to go through in turn; an answer is a status, perhaps with a text, "hang" or "drop".
function nextAnswer(name, usual) {
  const path = `${directory}/${name}.behavior`;
  const behavior = fs.existsSync(path) ? JSON.parse(fs.readFileSync(path, 'utf8')) : {};
  const answers = behavior.answers ?? [usual];
  const count = counts.get(name) ?? 0;

  counts.set(name, count + 1);
  return { answer: answers[count % answers.length], headers: behavior.headers ?? {} };
}

function record(name, message) {
  fs.appendFileSync(`${directory}/${name}.log`, `${JSON.stringify(message)}\n`);
}

function verifies(verifier, body, headers) {
  try {
    verifier.verify(body, headers);
    return 1;
  } catch {
    return 0;
  }
}

function serveHttp(request, response) {
  const name = request.url.split('/')[1];
  const chunks = [];

  request.on('data', (chunk) => chunks.push(chunk));
  request.on('end', () => {
    const body = Buffer.concat(chunks);
    const { answer, headers } = nextAnswer(name, 200);

    record(name, {
      answer,
      headers: request.headers,
      body: new TextDecoder('utf-8', { fatal: true }).decode(body),
      verified: verifiers.map((verifier) => verifies(verifier, body, request.headers)).join(''),
    });
    if (answer === 'drop') request.socket.destroy();
    else if (answer !== 'hang') {
      response.writeHead(parseInt(answer), headers).end(`${answer}`.slice(4) || `you have asked for ${request.url}`);
    }
  });
}

// One SMTP session, or its rest after STARTTLS.  The answer comes after the message's last line.
// One that hangs is given as soon as the behavior changes.
function serveSmtp(socket, offerTls) {
  const mail = { to: [], encrypted: socket.encrypted ? 1 : 0 };
  let input = '';
  let state = 'command';
  const reply = (text) => socket.write(`${text}\r\n`);

  function readData(line) {
    if (line !== '.') {
      mail.data += `${line.replace(/^\./, '')}\r\n`;
      return;
    }
    const name = mail.to[0].split('@')[0];
    const { answer } = nextAnswer(name, 250);
    record(name, { ...mail, answer });
    confirm(name, answer);
  }

  function confirm(name, answer) {
    state = answer === 'hang' ? 'hang' : 'command';
    if (answer === 'drop' || socket.destroyed) socket.destroy();
    else if (answer === 'hang') setTimeout(() => confirm(name, nextAnswer(name, 250).answer), 100);
    else reply(`${answer} for ${mail.to[0]}`);
  }

  function readCommand(line) {
    const address = /<(.*)>/.exec(line)?.[1];

    switch (line.split(' ')[0]) {
      case 'EHLO':
        mail.greeting = line.slice(5);
        reply(`250-test${offerTls ? '\r\n250-STARTTLS' : ''}`);
        return reply(`250 AUTH ${nextAnswer('methods', 'GSSAPI PLAIN').answer}`);
      case 'STARTTLS':
        reply('220 go on');
        socket.removeAllListeners('data');
        return serveSmtp(new tls.TLSSocket(socket, { isServer: true, ...identity }), false);
      case 'AUTH':
        state = 'login';
        return reply('334 ');
      case 'MAIL':
        mail.from = address;
        return reply('250 ok');
      case 'RCPT': {
        const { answer } = nextAnswer(`to-${address.split('@')[0]}`, 250);
        if (answer === 250) mail.to.push(address);
        return reply(`${answer} for ${address}`);
      }
      case 'DATA':
        mail.data = '';
        state = 'data';
        return reply('354 go on');
      case 'QUIT':
        return socket.end('221 bye\r\n');
      default:
        return reply('500 unknown command');
    }
  }

  socket.on('error', () => socket.destroy());
  socket.on('data', (chunk) => {
    const lines = (input + chunk.toString('latin1')).split('\r\n');

    input = lines.pop();
    for (const line of lines) {
      if (state === 'data') readData(line);
      else if (state === 'command') readCommand(line);
      else if (state === 'login') {
        mail.login = Buffer.from(line, 'base64').toString().split('\0').slice(1).join(':');
        state = 'command';
        reply(`${nextAnswer('login', 235).answer} for the login`);
      }
    }
  });
}

function smtpServer(offerTls) {
  return net.createServer((socket) => {
    serveSmtp(socket, offerTls);
    socket.write('220 test\r\n');
  });
}

async function main() {
  const servers = { http: http.createServer(serveHttp), smtp: smtpServer(false) };
  const ports = {};

  servers.http.on('connect', (request, socket) => {
    socket.on('error', () => socket.destroy());
    socket.end(`HTTP/1.1 ${nextAnswer('proxy', 403).answer} No\r\nContent-Length: 0\r\n\r\n`);
  });
  if (identity) Object.assign(servers, { https: https.createServer(identity, serveHttp), starttls: smtpServer(true) });
  for (const [protocol, server] of Object.entries(servers)) {
    await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
    ports[protocol] = server.address().port;
  }
  fs.writeFileSync(`${directory}/ports.new`, JSON.stringify(ports));
  fs.renameSync(`${directory}/ports.new`, `${directory}/ports`);
  process.stdin.on('end', () => process.exit(0)).resume();
}

main();
