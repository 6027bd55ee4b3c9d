// Real volumes that fail. They need root on Linux, xfsprogs and btrfs-progs.

export interface VolumeFault {
  /** A shell command that mounts a healthy volume on `data`, in an otherwise empty folder. */
  readonly mount: string
  /** A shell command that causes the fault. */
  readonly strike: string
}

const FILL =
  'for size in 1M 4k 1k; do dd if=/dev/zero of=data/filler-$size bs=$size; sync -f data; done; true'
/** Uses up what is left for metadata. */
const FILL_NAMES = 'for i in $(seq 5000); do mkdir data/filler-$i || break; done'
const SHUT_DOWN = 'xfs_io -x -c shutdown data'

function loop(mkfs: string, size: string, image = 'image'): string {
  return `truncate -s ${size} ${image} && ${mkfs} -q ${image} && mount -o loop ${image} data`
}

const EXT4 = loop('mkfs.ext4 -e remount-ro -N 128', '16M')
const XFS = loop('mkfs.xfs', '320M')

export const FAULTS: Readonly<Record<string, VolumeFault>> = {
  'full ext4': { mount: EXT4, strike: `${FILL}; ${FILL_NAMES}` },
  'full XFS': { mount: XFS, strike: `${FILL}; ${FILL_NAMES}` },
  'ext4 without inodes': { mount: EXT4, strike: FILL_NAMES },
  'XFS on a full thin pool': {
    mount: `mkdir pool && mount -t tmpfs -o size=100M tmpfs pool && ${loop('mkfs.xfs', '500M', 'pool/image')}`,
    strike: 'dd if=/dev/zero of=pool/filler bs=1M; true',
  },
  'btrfs over its quota': {
    mount: `${loop('mkfs.btrfs', '256M')} && btrfs quota enable data && btrfs quota rescan -w data`,
    strike: 'btrfs qgroup limit 4k data',
  },
  'ext4 that is read-only after an error': { mount: EXT4, strike: 'mount -o remount,abort data' },
  'shut-down ext4': { mount: EXT4, strike: SHUT_DOWN },
  'shut-down XFS': { mount: XFS, strike: SHUT_DOWN },
}
