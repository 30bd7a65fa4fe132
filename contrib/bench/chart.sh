#!/usr/bin/env bash
# Draws README's chart from the measurements in chart.txt. Bars are linear, and each panel has its own scale.
# Usage: contrib/bench/chart.sh >contrib/docs/diagrams/peers.svg
set -euo pipefail
LC_ALL=C awk -F ' *[|] *' '
  /^#/ || NF == 0 { next }
  NF == 1 { panel++ }
  {
    rows++
    label[rows] = $1
    value[rows] = $2
    panelOf[rows] = panel
    if ($2 + 0 > longest[panel]) longest[panel] = $2 + 0
  }
  END {
    height = 24 * rows + 12 * panel + 16
    printf "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"760\" height=\"%d\" viewBox=\"0 0 760 %d\"\n", height, height
    print " font-family=\"Helvetica, Arial, sans-serif\" font-size=\"13\" fill=\"#1a212c\">"
    print "<title>muster beside its peers</title>"
    printf "<rect width=\"760\" height=\"%d\" rx=\"8\" fill=\"#fff\"/>\n", height
    for (i = 1; i <= rows; i++) {
      y = 24 * i + 12 * panelOf[i] - 6
      if (value[i] == "") {
        printf "<text x=\"15\" y=\"%d\" font-weight=\"bold\">%s</text>\n", y, label[i]
        continue
      }
      width = 410 * value[i] / longest[panelOf[i]]
      colour = label[i] ~ /^muster/ ? "#1d4fb8" : "#98a3b3"
      printf "<text x=\"15\" y=\"%d\">%s</text>\n", y, label[i]
      printf "<rect x=\"270\" y=\"%d\" width=\"%.1f\" height=\"16\" fill=\"%s\"/>\n", y - 13, width, colour
      printf "<text x=\"%.1f\" y=\"%d\">%s</text>\n", 276 + width, y, value[i]
    }
    print "</svg>"
  }' "$(dirname "$0")/chart.txt"
