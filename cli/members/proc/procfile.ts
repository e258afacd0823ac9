/** Parses a Procfile: one `name: command` on each line. */

/** One line of a Procfile. */
export interface ProcfileEntry {
  readonly name: string
  /** A command for the shell. */
  readonly command: string
}

const ENTRIES_MAX = 256

/**
 * Parses text with LF line endings. A backslash at the end of a command continues it.
 *
 * @throws {Error} if a line is invalid, or there are no entries or more than 256. The message does
 * not quote commands, which may contain passwords.
 */
export function parseProcfile(text: string): ProcfileEntry[] {
  const entries: ProcfileEntry[] = []
  const lines = text.split('\n').map((line) => line.trim())
  for (let index = 0; index < lines.length; index++) {
    let line = lines[index]!
    if (line === '' || line.startsWith('#')) continue
    const place = `line ${index + 1}`
    while (line.endsWith('\\') && !line.endsWith('\\\\'))
      line = line.slice(0, -1) + (lines[++index] ?? '')
    const [, name, command] = /^([^\s:\p{C}]{1,128})\s*:(?!\/\/)\s*(.+)$/su.exec(line) ?? []
    if (name === undefined || command === undefined)
      throw new Error(`${place} must be 'name: command', or start with #`)
    if (entries.some((entry) => entry.name === name))
      throw new Error(`${place} repeats the name ${name}: give each process its own name`)
    if (entries.length === ENTRIES_MAX)
      throw new Error(`more than ${ENTRIES_MAX} processes: split the file`)
    checkCommand(command, place)
    entries.push({ name, command })
  }
  if (entries.length === 0) throw new Error("no valid entry: add a line 'name: command'")
  return entries
}

/** Refuses characters that web pages and word processors put into a command, outside quotes. */
function checkCommand(command: string, place: string): void {
  const unquoted = command.replace(/\\.|'[^']*'|"(?:\\.|[^"\\])*"| #.*/g, '')
  if (/[\u00a0‘“]/.test(unquoted))
    throw new Error(`${place} has a no-break space or a typographic quote: use a space, ' or "`)
}
