import { THEMES, useTheme } from '../state/theme.ts'

const THEME_LABELS = { system: 'System', light: 'Light', dark: 'Dark' } as const

export function ThemeChoice() {
  const [theme, choose] = useTheme()
  return (
    <select
      aria-label="Colours"
      value={theme}
      onChange={(event) => choose(THEMES.find((one) => one === event.target.value) ?? 'system')}
    >
      {THEMES.map((one) => (
        <option key={one} value={one}>
          {THEME_LABELS[one]}
        </option>
      ))}
    </select>
  )
}
