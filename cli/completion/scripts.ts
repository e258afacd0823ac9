/**
 * The completion scripts. Each passes the line up to the cursor to `conclave __complete`, which
 * prints `files`, or `words` and one candidate per line. No script evaluates the line or the reply.
 */

const BASH = `# Load with: eval "$(conclave completion bash)"
_conclave() {
  local kind word
  COMPREPLY=()
  {
    read -r kind
    while IFS= read -r word; do COMPREPLY+=("$word"); done
  } < <("\${1/#\\~/$HOME}" __complete bash "\${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null </dev/null)
  if [[ $kind == files ]]; then
    compopt -o default 2>/dev/null
  elif [[ \${COMPREPLY[0]-} == */ ]]; then
    compopt -o nospace 2>/dev/null
  fi
  return 0
}
complete -F _conclave conclave
`

const ZSH = `#compdef conclave
# Load after compinit with: source <(conclave completion zsh)
_conclave() {
  local line="\${words[1,CURRENT-1]} $QIPREFIX$PREFIX" program=\${(Q)words[1]} result=1
  local -a found
  found=("\${(@f)$("\${program/#\\~/$HOME}" __complete zsh "$line" 2>/dev/null </dev/null)}")
  if [[ $found[1] == files ]]; then
    compset -P 1 '--*='
    _files
    return
  fi
  shift found
  compadd -S '' -- "\${(@M)found:#*/}" && result=0
  compadd -- "\${(@)found:#*/}" && result=0
  return result
}
if [[ $funcstack[1] == _conclave ]]; then _conclave "$@"; else compdef _conclave conclave; fi
`

const FISH = `# Load with: conclave completion fish | source
function __conclave_complete
    set -l program (string replace -r '^~' -- $HOME (commandline -opc)[1])
    type -q -- $program; or return
    set -l found ($program __complete fish (commandline -pc | string collect) 2>/dev/null </dev/null)
    if test "$found[1]" = files
        # fish completes files for a command that it does not know.
        complete -C "__conclave_files "(commandline -tc)
    else if set -q found[2]
        printf '%s\\n' $found[2..-1]
    end
end
complete -c conclave -e
complete -c conclave -f -a '(__conclave_complete)'
`

/** The script for each shell. */
export const SCRIPTS: ReadonlyMap<string, string> = new Map([
  ['bash', BASH],
  ['zsh', ZSH],
  ['fish', FISH],
])
