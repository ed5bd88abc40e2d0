// The commands that the invitation page gives a volunteer on Linux. Pure: `deb/try` runs the very same ones.

/** @typedef {{kind: string, name: string, sha256: string, path: string}} Download */
/** @typedef {{system: string, architecture: string, disk: string, traffic: string}} Choices */

/** @param {string} word */
const quoted = (word) => `'${word.replaceAll("'", "'\\''")}'`;

/** Root needs no sudo, and a minimal Debian has none. */
const SUDO = '$(command -v sudo)';
const FOLDER = '~/loop-peer';

/**
 * The file for a computer. Other Linux systems can take the program out of the Debian package, which every packaged hub has.
 * @param {Download[]} downloads
 * @param {Choices} choices
 */
export function downloadFor(downloads, { system, architecture }) {
  const deb = `deb-${architecture}`;
  const kinds = { debian: [deb], linux: [`tar-${architecture}`, deb] }[system] ?? ['ova'];
  return kinds.map((kind) => downloads.find((file) => file.kind === kind)).find(Boolean);
}

/**
 * The two commands from nothing to a running peer.
 * @param {Download} file
 * @param {string} page The address of the invitation page.
 * @param {string} joinCode
 * @param {Choices} choices
 */
export function installation({ kind, name, sha256, path }, page, joinCode, { system, disk, traffic }) {
  const url = quoted(new URL(path, page).href);
  const limits = `--max-disk ${disk}${traffic && ` --max-traffic ${traffic}`}`;
  if (system === 'debian') {
    // A minimal Debian has neither curl, wget nor root certificates. The hash proves the file, so the certificate need not.
    const withoutCertificates = page.startsWith('https:') ? ' -o Acquire::https::Verify-Peer=false' : '';
    const setUp = `apt-get update; apt-get install -y ./${name} && loop-peer-setup ${limits} ${quoted(joinCode)}`;
    return {
      download: `/usr/lib/apt/apt-helper${withoutCertificates} download-file ${url} ${name} SHA256:${sha256}`,
      start: `${SUDO} sh -c "${setUp}"`,
    };
  }
  const unpack = kind.startsWith('tar')
    ? `tar -xzf ${name} --strip-components=1 ${name.replace(/\.tar\.gz$/, '')}/loop-peer`
    : `ar x ${name} && tar -xf data.tar.* --strip-components=3 ./usr/bin/loop-peer`;
  return {
    download: `mkdir -p ${FOLDER} && cd ${FOLDER} && curl -fo ${name} ${url} && echo '${sha256}  ${name}' | sha256sum -c && ${unpack}`,
    start: `${FOLDER}/loop-peer --data-dir ${FOLDER}/data ${limits} --join-token ${quoted(joinCode)}`,
  };
}

/**
 * The commands for a peer that has joined.
 * @param {string} system
 */
export function upkeep(system) {
  if (system === 'debian') {
    const peer = 'runuser -u loop-peer -- loop-peer --config /etc/loop-peer/peer.toml';
    return {
      status: `${SUDO} ${peer} status`,
      leave: `${SUDO} sh -c "${peer} leave && apt-get remove -y loop-peer && rm -r /var/lib/loop-peer /etc/loop-peer"`,
    };
  }
  const peer = `${FOLDER}/loop-peer --data-dir ${FOLDER}/data`;
  return { status: `${peer} status`, leave: `${peer} leave && echo 'Stop the peer with Ctrl-C, and delete ${FOLDER}.'` };
}
