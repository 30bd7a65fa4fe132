# shellcheck shell=bash disable=SC2154 # a part of ../pod.sh
# Rollouts lose no request, inside the cluster or outside it.

step 'two rollouts of the application'
without_loss roll shop web
without_loss roll shop web

step 'two rollouts of the agents'
without_loss roll muster muster
without_loss roll muster muster

# The new agents must have taken over the copying.
step 'a rollout of the application after that'
without_loss roll shop web
soon 'the host finds the new pods' "$(one_line ready_web_pods)" from_host web
