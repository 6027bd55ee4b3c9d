import styles from './feed.module.css'

/** Initials on a gradient that is derived from the name. */
export function Avatar({ name }: { readonly name: string }) {
  let hash = 7
  for (const char of name) hash = Math.imul(hash ^ char.codePointAt(0)!, 0x01_00_01_93) >>> 0
  hash = (hash ^ (hash >>> 13)) % 9_973
  const hue = hash % 360
  const [first = '', second = ''] = name.split('-')
  return (
    <span
      aria-hidden="true"
      className={styles['avatar']}
      style={{
        background: `linear-gradient(${hash % 180}deg, oklch(0.5 0.14 ${hue}), oklch(0.42 0.13 ${hue + 70}))`,
      }}
    >
      {first[0]}
      {second[0]}
    </span>
  )
}
