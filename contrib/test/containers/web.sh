# shellcheck shell=bash disable=SC2154 # uses lib.sh
# A stand-in for the image nginx, because registries may be unreachable.

# web_image prints the archive of its files. It answers with 404 once /index.html is gone.
web_image() {
  local root=$tmp/web-image applet
  mkdir -p "$root"/{bin,tmp,proc,sys,dev,etc}
  cp "$(command -v busybox)" "$root/bin/busybox"
  for applet in sh sleep test touch rm httpd; do ln -sf busybox "$root/bin/$applet"; done
  echo shop >"$root/index.html"
  tar -C "$root" -c .
}

# The arguments of "docker import" for that archive.
# shellcheck disable=SC2034 # for the scripts that source this file
web_import=(--change 'EXPOSE 80' --change 'CMD ["/bin/httpd","-f","-p","80"]' - docker.io/library/nginx:latest)
