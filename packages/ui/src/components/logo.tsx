export function Logo() {
  return (
    <svg width="20" height="20" viewBox="0 0 32 32" aria-hidden="true">
      <rect width="32" height="32" rx="7" fill="var(--accent)" />
      <g fill="#fff">
        <rect x="7" y="8" width="18" height="4" rx="2" />
        <rect x="7" y="14" width="13" height="4" rx="2" />
        <rect x="7" y="20" width="7" height="4" rx="2" />
      </g>
    </svg>
  )
}
