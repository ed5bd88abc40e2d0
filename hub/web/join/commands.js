// The commands that the invitation pages give on Linux. Pure: `deb/try` runs the very same ones.

/** @typedef {{kind: string, name: string, sha256: string, path: string}} Download */
/** @typedef {{system: string, architecture: string, disk: string, traffic: string}} Choices */

/** @param {string} word */
const quoted = (word) => `'${word.replaceAll("'", "'\\''")}'`;

/** Root needs no sudo, and a minimal Debian has none. */
const SUDO = '$(command -v sudo)';
const FOLDER = '~/loop-peer';

/**
 * Returns how a command begins for a peer that no package has installed.
 * @param {Download | undefined} file The program has come from this download. Without one, it is on the search path.
 */
const ownPeer = (file) => `${file ? `${FOLDER}/` : ''}loop-peer --data-dir ${FOLDER}/data`;

/**
 * The file for a computer. Other Linux systems can take the program out of the Debian package, which every packaged hub has.
 * @param {Download[]} downloads
 * @param {Choices} choices
 * @param {boolean} isDevice Whether the program is loop-device, and not loop-peer.
 */
export function downloadFor(downloads, { system, architecture }, isDevice = false) {
  const deb = isDevice ? `deb-device-${architecture}` : `deb-${architecture}`;
  const kinds = { debian: [deb], linux: [`tar-${architecture}`, deb] }[system] ?? ['ova'];
  return kinds.map((kind) => downloads.find((file) => file.kind === kind)).find(Boolean);
}

/**
 * The command that downloads and checks a file. Without Debian's packages, it also unpacks the program into a folder of its name.
 * @param {Download} file
 * @param {string} page The address of the invitation page.
 * @param {string} system
 * @param {string} program
 */
function fetching({ kind, name, sha256, path }, page, system, program) {
  const url = quoted(new URL(path, page).href);
  if (system === 'debian') {
    // A minimal Debian has neither curl, wget nor root certificates. The hash proves the file, so the certificate need not.
    const withoutCertificates = page.startsWith('https:') ? ' -o Acquire::https::Verify-Peer=false' : '';
    return `/usr/lib/apt/apt-helper${withoutCertificates} download-file ${url} ${name} SHA256:${sha256}`;
  }
  const unpack = kind.startsWith('tar')
    ? `tar -xzf ${name} --strip-components=1 ${name.replace(/\.tar\.gz$/, '')}/${program}`
    : `ar x ${name} && tar -xf data.tar.* --strip-components=3 ./usr/bin/${program}`;
  return `mkdir -p ~/${program} && cd ~/${program} && curl -fo ${name} ${url} && echo '${sha256}  ${name}' | sha256sum -c && ${unpack}`;
}

/**
 * Returns the commands from nothing to a running peer. Without a download, the program is built from its source.
 * @param {Download | undefined} file
 * @param {string} page The address of the invitation page.
 * @param {string} joinCode
 * @param {Choices} choices
 */
export function installation(file, page, joinCode, { system, disk, traffic }) {
  const download = file ? fetching(file, page, system, 'loop-peer') : 'cargo install --locked --path peer';
  const limits = `--max-disk ${disk}${traffic && ` --max-traffic ${traffic}`}`;
  if (file && system === 'debian') {
    const setUp = `apt-get update; apt-get install -y ./${file.name} && loop-peer-setup ${limits} ${quoted(joinCode)}`;
    return { download, start: `${SUDO} sh -c "${setUp}"` };
  }
  return { download, start: `${ownPeer(file)} ${limits} --join-token ${quoted(joinCode)}` };
}

/**
 * The commands from nothing to a device in the circle. Without a download, the program is built from its source.
 * @param {Download | undefined} file
 * @param {string} page The address of the invitation page.
 * @param {string} code
 * @param {string} system
 */
export function deviceCommands(file, page, code, system) {
  const link = new URL(`devices?invitation#${code}`, page).href;
  let download = 'cargo install --locked --path peer/device';
  let program = 'loop-device';
  if (file) {
    download = fetching(file, page, system, program);
    if (system === 'debian') {
      download += ` && ${SUDO} apt-get install -y ./${file.name}`;
    } else {
      program = '~/loop-device/loop-device';
    }
  }
  const again = `${program} --data-dir ~/loop-device-data`;
  return { link, download, start: `${again} --join ${quoted(link)}`, again };
}

/**
 * Returns the commands for a peer that has joined.
 * @param {Download | undefined} file
 * @param {string} page The address of the invitation page.
 * @param {string} joinCode
 * @param {Choices} choices
 */
export function upkeep(file, page, joinCode, choices) {
  if (file && choices.system === 'debian') {
    const peer = 'runuser -u loop-peer -- loop-peer --config /etc/loop-peer/peer.toml';
    return {
      again: `${SUDO} systemctl start loop-peer`,
      status: `${SUDO} ${peer} status`,
      leave: `${SUDO} sh -c "${peer} leave && apt-get remove -y loop-peer && rm -r /var/lib/loop-peer /etc/loop-peer"`,
    };
  }
  return {
    again: installation(file, page, joinCode, choices).start,
    status: `${ownPeer(file)} status`,
    leave: `${ownPeer(file)} leave && echo 'Stop the peer with Ctrl-C, and delete ${FOLDER}.'`,
  };
}
