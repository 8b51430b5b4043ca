# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

Rails.application.routes.draw do
  devise_for :users
  devise_for :operators
  root 'pages#me'
  get 'ready', to: ->(_) { [200, {}, []] }
  %w[me token devices].each { |page| get page, to: "pages##{page}" }
  post 'logout-everywhere', to: 'pages#logout_everywhere'
  post 'revoke', to: 'pages#revoke'
  post 'webhook', to: 'webhooks#create'
  post 'test/close', to: 'accounts#close_account'
  post 'test/users', to: 'accounts#create'
  post 'test/password', to: 'accounts#change_password'
end
