/**
 * Scripts that make a shell ask the tool itself. `TOOL __complete WORDS…` prints one candidate per
 * line, with its description after a tab, and finally ":4", or ":0" if file names fit too. The
 * format and the numbers are cobra's.
 */
export const completionScripts: Readonly<Record<string, (tool: string) => string>> = {
  bash: (tool) => `# bash completion for ${tool}
__${tool}_complete() {
  local i word line directive=":4" joins="" words=() candidates
  COMPREPLY=()
  # Bash takes words apart at "=" and ":"; here they are put together again.
  for ((i = 1; i <= COMP_CWORD; i++)); do
    word=\${COMP_WORDS[i]}
    if [[ $word == [=:] && \${#words[@]} -gt 0 ]]; then
      words[\${#words[@]}-1]+=$word; joins=1
    elif [[ -n $joins ]]; then
      words[\${#words[@]}-1]+=$word; joins=""
    else
      words+=("$word")
    fi
  done
  word=\${words[\${#words[@]}-1]}
  candidates=$(${tool} __complete "\${words[@]}" 2>/dev/null) || return
  while IFS= read -r line; do
    case $line in
      :*) directive=$line ;;
      --*=*) COMPREPLY+=("\${line#*=}") ;;
      *) COMPREPLY+=("\${line%%$'\\t'*}") ;;
    esac
  done <<< "$candidates"
  if [[ $directive == ":0" ]]; then
    compopt -o filenames 2>/dev/null
    while IFS= read -r line; do COMPREPLY+=("$line"); done < <(compgen -f -- "\${word#--*=}")
  fi
}
complete -F __${tool}_complete ${tool}
`,
  zsh: (tool) => `#compdef ${tool}
__${tool}_complete() {
  local -a lines candidates
  local line name
  lines=("\${(@f)$(${tool} __complete "\${(@Q)words[2,CURRENT]}" 2>/dev/null)}")
  for line in "\${(@)lines[1,-2]}"; do
    name=\${line%%$'\\t'*}
    [[ $line == *$'\\t'* ]] && line=":\${line#*$'\\t'}" || line=""
    candidates+=("\${name//:/\\\\:}$line")
  done
  (( $#candidates )) && _describe -V ${tool} candidates
  [[ $lines[-1] == ":0" ]] && _files
}
if [[ $funcstack[1] == _${tool} ]]; then
  __${tool}_complete "$@"
else
  compdef __${tool}_complete ${tool}
fi
`,
  fish: (tool) => `# fish completion for ${tool}
function __${tool}_complete
    set -l current (commandline -ct)
    set -l words (commandline -opc)
    set -l lines (${tool} __complete $words[2..-1] "$current" 2>/dev/null)
    or return
    string match -v -r '^:[0-9]+$' -- $lines
    if test "$lines[-1]" = ":0"
        __fish_complete_path (string replace -r '^--[^=]*=' '' -- $current)
    end
end
complete -c ${tool} -f -a '(__${tool}_complete)'
`,
};
